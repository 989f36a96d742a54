import { FleetError } from "../errors.ts";

const WORD = /^[\x21-\x7e\xa0-\xff]+$/;
const VALUE = /^[\t\x20-\xff]*$/;

/**
 * Encodes the request line and headers, one byte for each character, for the connections that
 * `fetch` cannot serve.
 * @throws FleetError invalid if a part could end its line or does not fit into bytes
 */
export function encodeHead({ method, target, version = "1.1", headers }: {
  readonly method: string;
  readonly target: string;
  readonly version?: "1.0" | "1.1";
  readonly headers: readonly (readonly [name: string, value: string])[];
}): Uint8Array {
  if (!WORD.test(method) || !WORD.test(target)) throw malformed("method or path");
  let text = `${method} ${target} HTTP/${version}\r\n`;
  for (const [name, value] of headers) {
    if (!WORD.test(name) || !VALUE.test(value)) throw malformed(`header ${JSON.stringify(name)}`);
    text += `${name}: ${value}\r\n`;
  }
  return Uint8Array.from(`${text}\r\n`, (char) => char.charCodeAt(0));
}

const malformed = (part: string): FleetError =>
  new FleetError("invalid", `the request's ${part} has a character that HTTP forbids: remove it`);
