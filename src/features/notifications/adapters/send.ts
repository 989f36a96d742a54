/** Reasons are fleet's own words, because errors and answers can quote an address or a token. */
import { fetchOutside } from "@/src/adapters/outgoing/fetch_outside.ts";
import { messageOf } from "@/src/base/errors.ts";
import { readText } from "@/src/base/read_text.ts";
import type { Message, Refusal } from "../core/message.ts";
import type { ChannelSpec } from "../channel.model.ts";
import { REQUESTS } from "./requests.ts";

const TIMEOUT_MS = 20_000;
const MAX_ANSWER_BYTES = 16_384;

const NETWORK_REASONS: readonly (readonly [RegExp, string])[] = [
  [/refused/i, "the server refuses the connection"],
  [/dns error|ENOTFOUND|EAI_AGAIN/i, "the server's name is not found"],
  [
    /certificate|UnknownIssuer/i,
    "the server's certificate is not trusted: it must name this address, and all managers need it or its authority installed",
  ],
  [/tls|ssl|corrupt message/i, "the server does not speak TLS on this port"],
];

export async function send(
  spec: ChannelSpec,
  message: Message,
  outer: AbortSignal,
): Promise<Refusal | undefined> {
  const timeout = AbortSignal.timeout(TIMEOUT_MS);
  const signal = AbortSignal.any([outer, timeout]);
  try {
    if (spec.Kind === "email") {
      return await (await import("./mail.ts")).sendMail(spec, message, signal);
    }
    const { url, headers, body } = REQUESTS[spec.Kind](spec, message);
    const post = {
      method: "POST",
      headers: { ...headers, "content-type": "application/json" },
      body: JSON.stringify(body),
    };
    // A redirect would carry the token to another server.
    const response = await fetchOutside(url, { ...(body ? post : {}), redirect: "manual", signal });
    return await refusalIn(response);
  } catch (error) {
    if (timeout.aborted) return { reason: `the server gives no answer in ${TIMEOUT_MS / 1000} s` };
    const known = NETWORK_REASONS.find(([pattern]) => pattern.test(messageOf(error)));
    return { reason: known?.[1] ?? "the connection to the server fails" };
  }
}

async function refusalIn({ ok, status, headers, body }: Response): Promise<Refusal | undefined> {
  const limit = { maxBytes: MAX_ANSWER_BYTES, tooLong: () => new Error("too long") };
  const text = await readText(body ?? [], limit).catch(() => "");
  // Healthchecks answers a ping for an unknown check with status 200.
  if (ok) return text === "OK (not found)" ? { reason: `the server ${meaningOf(404)}` } : undefined;
  // Discord and Telegram give the seconds in the body. The header has seconds or a date.
  const asked = /"retry_after":\s*([\d.]+)/.exec(text)?.[1] ?? headers.get("retry-after") ?? "";
  const waitMs = Math.ceil(isNaN(+asked) ? Date.parse(asked) - Date.now() : +asked * 1000);
  const reason = `the server ${meaningOf(status)} (HTTP ${status})`;
  return waitMs > 0 ? { reason, waitMs } : { reason };
}

function meaningOf(status: number): string {
  if (status < 400) return "redirects to another address";
  if (status === 401 || status === 403) return "refuses the token or the sender";
  if (status === 404 || status === 410) return "does not know the address";
  if (status === 429) return "asks for fewer messages";
  return status < 500 ? "refuses the message or its recipient" : "has a failure";
}
