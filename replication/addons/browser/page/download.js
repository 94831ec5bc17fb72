// Fetches a file that the site has in compressed form.
const fetchFromHost = fetch;

export async function download(name, type = "") {
  const response = await fetchFromHost(new URL(`${name}.bin`, import.meta.url));
  if (!response.ok) throw new Error(`${name}.bin: HTTP status ${response.status}`);
  return new Response(response.body.pipeThrough(new DecompressionStream("gzip")), {headers: {"Content-Type": type}});
}
