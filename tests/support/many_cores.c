/* With LD_PRELOAD, a process sees FAKE_CORES cores. Pinning it to one of them selects a real one. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static int fake_count(void) {
  const char *text = getenv("FAKE_CORES");
  return text ? atoi(text) : 1;
}

int sched_getaffinity(pid_t pid, size_t size, cpu_set_t *cores) {
  (void)pid;
  CPU_ZERO_S(size, cores);
  for (int core = 0; core < fake_count(); core++) CPU_SET_S(core, size, cores);
  return 0;
}

int sched_setaffinity(pid_t pid, size_t size, const cpu_set_t *wanted) {
  cpu_set_t allowed, chosen;
  int real[CPU_SETSIZE], real_count = 0;
  CPU_ZERO(&allowed);
  CPU_ZERO(&chosen);
  if (syscall(SYS_sched_getaffinity, getppid(), sizeof allowed, &allowed) < 0) return -1;
  for (int core = 0; core < CPU_SETSIZE; core++) {
    if (CPU_ISSET(core, &allowed)) real[real_count++] = core;
  }
  for (int core = 0; core < fake_count(); core++) {
    if (CPU_ISSET_S(core, size, wanted)) CPU_SET(real[core % real_count], &chosen);
  }
  return syscall(SYS_sched_setaffinity, pid, sizeof chosen, &chosen);
}

long sysconf(int name) {
  if (name == _SC_NPROCESSORS_CONF || name == _SC_NPROCESSORS_ONLN) return fake_count();
  long (*next)(int) = dlsym(RTLD_NEXT, "sysconf");
  return next(name);
}
