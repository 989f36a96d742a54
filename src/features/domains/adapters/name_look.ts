import { lookup } from "node:dns/promises";
import { abortable } from "@/src/base/abortable.ts";
import { encodeHead } from "@/src/base/http/request.ts";
import type { NameLook } from "../model/certificate_order.ts";

const HTTP_PORT = 80;
const TIMEOUT_MS = 5_000;
const MAX_ADDRESSES = 10;
const MAX_ANSWER_BYTES = 4_096;

/**
 * Checks whether the cluster's proxy answers at every address of a host (up to `MAX_ADDRESSES`).
 * Sends each address a request for an ACME challenge with a random token. The proxy answers with
 * the token and the ACME account's thumbprint, just as it would answer a certificate authority.
 */
export async function lookAtName(
  host: string,
  thumbprint: string,
  signal: AbortSignal,
): Promise<NameLook> {
  const found = await abortable(lookup(host, { all: true }), signal).catch(() => []);
  const addresses = [...new Set(found.map(({ address }) => address))].slice(0, MAX_ADDRESSES);
  const token = crypto.randomUUID();
  const answers = await Promise.all(addresses.map(async (address) => {
    const text = await answerAt(address, host, token, signal).catch(() => "");
    return text.includes(`${token}.${thumbprint}`);
  }));
  return { addresses, answers: answers.length > 0 && answers.every(Boolean) };
}

async function answerAt(
  hostname: string,
  host: string,
  token: string,
  stopped: AbortSignal,
): Promise<string> {
  const signal = AbortSignal.any([stopped, AbortSignal.timeout(TIMEOUT_MS)]);
  const connecting = Deno.connect({ hostname, port: HTTP_PORT });
  const close = () => void connecting.then((connection) => connection.close()).catch(() => {});
  signal.addEventListener("abort", close, { once: true });
  try {
    const connection = await abortable(connecting, signal);
    const target = `/.well-known/acme-challenge/${token}`;
    const headers = Object.entries({ Host: host, Connection: "close" });
    await connection.write(encodeHead({ method: "GET", target, headers }));
    let text = "";
    const part = new Uint8Array(MAX_ANSWER_BYTES);
    while (text.length < MAX_ANSWER_BYTES) {
      const count = await connection.read(part);
      if (count === null) break;
      text += new TextDecoder().decode(part.subarray(0, count));
    }
    return text;
  } finally {
    signal.removeEventListener("abort", close);
    close();
  }
}
