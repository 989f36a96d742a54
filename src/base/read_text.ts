/**
 * Reads all of `chunks` as UTF-8.
 * @throws the error from `tooLong` if there are more than `maxBytes`; the source is cancelled
 */
export async function readText(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  { maxBytes, tooLong }: { readonly maxBytes: number; readonly tooLong: () => Error },
): Promise<string> {
  const decoder = new TextDecoder();
  let text = "";
  let size = 0;
  for await (const bytes of chunks) {
    size += bytes.length;
    if (size > maxBytes) throw tooLong();
    text += decoder.decode(bytes, { stream: true });
  }
  return text + decoder.decode();
}
