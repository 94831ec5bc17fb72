"""A cluster in Kubernetes, from the output of ``kubectl get pods -o json``.

A deleted pod is recreated automatically, under the same name if it belongs to a StatefulSet:
https://kubernetes.io/docs/concepts/workloads/controllers/statefulset/#stable-network-id
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from replication.engines.attach.discovery.members import NAME, Cluster, Known, Member, choose
from replication.errors import ConfigError

NAMELESS = ("ReplicaSet", "Job", "DaemonSet")  # controllers that give each new pod a new name
READY_S = 50  # shorter than the timeout for site commands


def cluster(document: Mapping[str, Any], engine: str | None) -> Cluster:
    """Return the cluster among these pods. Raises ConfigError."""
    kind = document["kind"]
    if kind not in ("List", "PodList", "Pod"):
        raise ConfigError(
            [f"the input is a {kind}, expected the output of `kubectl get pods -o json`"]
        )
    try:
        pods = {pod["metadata"]["name"]: pod for pod in document.get("items", [document])}
        containers = {name: pod["spec"]["containers"] for name, pod in pods.items()}
        images = {
            name: [container["image"] for container in pod_containers]
            for name, pod_containers in containers.items()
        }
        known, names = choose(images, engine, "pod")
        members = []
        for name in names:
            container = next(
                container for container in containers[name] if known.runs(container["image"])
            )
            variables = {variable["name"]: variable for variable in container.get("env", [])}
            members.append(_member(pods[name], variables))
        remarks = list(_password(variables, known, _namespace(pods[names[0]])))
        faults = _faults([pods[name] for name in names])
        if not faults:
            remarks.append(
                "No faults can be injected: a deleted pod would not be recreated under the same "
                "name."
            )
        return Cluster(known, members, faults, remarks)
    except (KeyError, TypeError, AttributeError) as error:
        raise ConfigError([f"the input is not a pod list in kubectl's format: {error!r}"]) from None


def _namespace(pod: Mapping[str, Any]) -> str:
    return str(pod["metadata"].get("namespace", "default"))


def _member(pod: Mapping[str, Any], variables: Mapping[str, Any]) -> Member:
    name, spec = pod["metadata"]["name"], pod["spec"]
    if spec.get("subdomain"):
        address = f"{spec.get('hostname', name)}.{spec['subdomain']}.{_namespace(pod)}.svc"
    elif not (address := pod.get("status", {}).get("podIP", "")):
        raise ConfigError([f"{name} has no address: is it running?"])
    environment = {variable: str(variables[variable].get("value", "")) for variable in variables}
    return Member(address, {"pod": name}, environment)


def _faults(pods: Sequence[Mapping[str, Any]]) -> dict[str, str]:
    """Return the fault commands, or none if a deleted pod would not return under its name."""
    namespaces = {_namespace(pod) for pod in pods}
    if len(namespaces) > 1:
        raise ConfigError([f"the pods are in several namespaces: {', '.join(sorted(namespaces))}"])
    for pod in pods:
        owners = [owner["kind"] for owner in pod["metadata"].get("ownerReferences", [])]
        if not owners or owners[0] in NAMELESS:
            return {}
    namespace = namespaces.pop()
    if not NAME.fullmatch(namespace):
        raise ConfigError([f"{namespace!r} is not a valid namespace name"])
    kubectl = f"kubectl --namespace {namespace}"
    return {
        "kill": f"{kubectl} delete pod {{pod}} --now",
        "stop": f"{kubectl} delete pod {{pod}}",
        "start": f"{kubectl} wait --for=condition=Ready pod/{{pod}} --timeout={READY_S}s",
    }


def _password(variables: Mapping[str, Any], known: Known, namespace: str) -> Iterator[str]:
    """Yield the command that exports the password, if it is in a Kubernetes Secret."""
    name = known.login(dict.fromkeys(variables, "")).get("password_from", "")
    secret = variables.get(name, {}).get("valueFrom", {}).get("secretKeyRef")
    if secret:
        key = secret["key"].replace(".", "\\.")
        get = f"kubectl --namespace {namespace} get secret {secret['name']}"
        decode = f"{get} --output jsonpath='{{.data.{key}}}' | base64 --decode"
        yield f"Before the run: export {name}=$({decode})"
