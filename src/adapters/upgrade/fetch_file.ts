import type { Clock } from "../../base/clock.ts";
import { realClock } from "../host/real_clock.ts";
import { fetchOutside } from "../outgoing/fetch_outside.ts";

/** Maximum size of a download. fleet's executable is smaller. */
const MAX_BYTES = 512 * 1024 * 1024;
/** A download fails after this time without data. There is no overall timeout. */
const SILENCE_MS = 60_000;

/**
 * Downloads a file. Returns undefined if the server has no such file (status 404).
 * @throws if the connection fails or is silent for too long, for other error statuses, and for a
 * file that is too large
 */
export async function fetchFile(
  url: string,
  clock: Clock = realClock,
): Promise<Uint8Array | undefined> {
  const silence = new AbortController();
  let cancel = () => {};
  const waitForData = () => {
    cancel();
    cancel = clock.after(
      SILENCE_MS,
      () => silence.abort(new Error(`no data for ${SILENCE_MS / 1000} s`)),
    );
  };
  waitForData();
  try {
    const response = await fetchOutside(url, { signal: silence.signal });
    if (response.status === 404) {
      await response.body?.cancel();
      return undefined;
    }
    if (!response.ok) throw new Error(`status ${response.status}`);
    const parts: Uint8Array<ArrayBuffer>[] = [];
    let size = 0;
    for await (const part of response.body ?? []) {
      waitForData();
      size += part.length;
      if (size > MAX_BYTES) throw new Error("too big");
      parts.push(part);
    }
    return await new Blob(parts).bytes();
  } finally {
    cancel();
  }
}
