import { FleetError } from "../../base/errors.ts";
import { readText } from "../../base/read_text.ts";
import { MAX_BODY_BYTES, MAX_THROWN_BYTES } from "../body_limits.ts";

/** The request's body as text. @throws FleetError invalid when it is longer than `maxBytes` */
export async function bodyText(
  request: Pick<Request, "body">,
  maxBytes = MAX_BODY_BYTES,
): Promise<string> {
  return await readText(request.body ?? [], { maxBytes, tooLong: () => tooLong(maxBytes) });
}

const tooLong = (maxBytes: number): FleetError =>
  new FleetError("invalid", `the request is longer than ${maxBytes} bytes`);

/**
 * Like {@link bodyText}, for a person who is logged in. It reads on after the limit, because over
 * HTTP/2 a client that is still sending gets a reset in place of the answer.
 */
export async function personsBody({ body, headers }: Request, maxBytes: number): Promise<string> {
  if (!body) return "";
  try {
    if (Number(headers.get("content-length")) > maxBytes) throw tooLong(maxBytes);
    const kept = body.values({ preventCancel: true });
    return await readText(kept, { maxBytes, tooLong: () => tooLong(maxBytes) });
  } catch (error) {
    let thrown = 0;
    for await (const { length } of body) if ((thrown += length) > MAX_THROWN_BYTES) break;
    throw error;
  }
}
