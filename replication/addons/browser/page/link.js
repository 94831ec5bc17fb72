// Packs the text of a scenario for the fragment of a URL, which the browser sends to no server.
const BYTES_MAX = 200_000;

export async function pack(text) {
  const stream = new Blob([text]).stream().pipeThrough(new CompressionStream("deflate"));
  const bytes = new Uint8Array(await new Response(stream).arrayBuffer());
  return btoa(Array.from(bytes, byte => String.fromCharCode(byte)).join("")).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

// Throws if the text is incomplete or too long.
export async function unpack(packed) {
  const bytes = Uint8Array.from(atob(packed.replaceAll("-", "+").replaceAll("_", "/")), letter => letter.charCodeAt(0));
  let size = 0;
  const limit = new TransformStream({transform(chunk, output) {
    if ((size += chunk.length) > BYTES_MAX) throw new RangeError("too long");
    output.enqueue(chunk);
  }});
  return new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream("deflate")).pipeThrough(limit)).text();
}
