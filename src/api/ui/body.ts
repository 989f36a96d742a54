import { FleetError } from "../../base/errors.ts";
import { readText } from "../../base/read_text.ts";

/**
 * Maximum size of a request body that the dashboard sends to the agent's API. A body can be a
 * service spec or a compose file, for example.
 */
const MAX_BODY_BYTES = 2 * 1024 * 1024;

/** The request's body as text. @throws FleetError invalid when it is longer than `maxBytes` */
export async function bodyText(
  request: Pick<Request, "body">,
  maxBytes = MAX_BODY_BYTES,
): Promise<string> {
  return await readText(request.body ?? [], {
    maxBytes,
    tooLong: () => new FleetError("invalid", `the request is longer than ${maxBytes} bytes`),
  });
}
