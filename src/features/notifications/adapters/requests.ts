/** The HTTP request of each service. Text is never markup, and mentions nobody. */
import { Buffer } from "node:buffer";
import { createHmac } from "node:crypto";
import { shortened } from "@/src/base/printable.ts";
import type { Message } from "../core/message.ts";
import type { ChannelSpec } from "../channel.model.ts";
import type { ChannelKind } from "../kinds.model.ts";

const TELEGRAM = "https://api.telegram.org";
/** ntfy turns a longer message into an attachment. */
const NTFY_BYTES = 4_000;
const SLACK_CHARS = 3_000;
const DISCORD_SUPPRESS_EMBEDS = 1 << 2;

interface Outgoing {
  readonly url: URL;
  readonly headers?: Record<string, string>;
  /** Sent as JSON. A request without it is a GET. */
  readonly body?: object;
}

type Build = (spec: ChannelSpec, message: Message) => Outgoing;

const isUrgent = ({ news }: Message): boolean => news.some(({ Type }) => Type === "problem");
const wholeText = ({ title, text }: Message): string => `${title}\n${text}`;
/** A space of no width ends a mention, also on servers that only imitate Slack. */
const unmentioned = (text: string): string =>
  text.replace(/@(?=everyone|here|channel|all)/gi, "@\u200b");

function addressOf({ URL: address }: ChannelSpec, path = (given: string) => given): URL {
  const url = new URL(address!);
  url.pathname = path(url.pathname);
  return url;
}

export const REQUESTS: Readonly<Record<Exclude<ChannelKind, "email">, Build>> = {
  ntfy(spec, message) {
    const { read } = new TextEncoder().encodeInto(message.text, new Uint8Array(NTFY_BYTES));
    return {
      url: addressOf(spec, (path) => path.replace(/[^/]+$/, "")),
      headers: spec.Token ? { authorization: `Bearer ${spec.Token}` } : {},
      body: {
        topic: addressOf(spec).pathname.split("/").at(-1),
        title: message.title,
        message: message.text.slice(0, read),
        priority: isUrgent(message) ? 4 : 3,
      },
    };
  },
  gotify: (spec, message) => ({
    url: addressOf(spec, (path) => path.replace(/(\/message)?\/?$/, "/message")),
    headers: { "x-gotify-key": spec.Token! },
    body: {
      title: message.title,
      message: message.text,
      priority: isUrgent(message) ? 8 : 4,
      extras: { "client::display": { contentType: "text/plain" } },
    },
  }),
  slack(spec, message) {
    const escaped = unmentioned(wholeText(message))
      .replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
    const text = shortened(escaped, SLACK_CHARS);
    const body = { text, mrkdwn: false, unfurl_links: false, unfurl_media: false };
    return { url: addressOf(spec), body };
  },
  discord(spec, message) {
    const url = addressOf(spec);
    // Without this, Discord reports no error for a message that it has not saved.
    url.searchParams.set("wait", "true");
    const content = "```\n" + wholeText(message).replaceAll("`", "'") + "\n```";
    const body = { content, allowed_mentions: { parse: [] }, flags: DISCORD_SUPPRESS_EMBEDS };
    return { url, body };
  },
  telegram(spec, message) {
    const text = wholeText(message);
    const method = (path: string) => path.replace(/\/?$/, `/bot${spec.Token}/sendMessage`);
    return {
      url: addressOf({ ...spec, URL: spec.URL || TELEGRAM }, method),
      body: {
        chat_id: spec.To,
        text,
        // Telegram finds mentions and commands even in plain text, but not in a block of code.
        entities: [{ type: "pre", offset: 0, length: text.length }],
        link_preview_options: { is_disabled: true },
      },
    };
  },
  /** Signs as the specification "Standard Webhooks" does. */
  webhook(spec, { news: [first], sender }) {
    const { ID, At, Type, ...data } = first!;
    const body = { type: Type, timestamp: At, data: { ...data, Sender: sender } };
    const seconds = String(Math.floor(Date.now() / 1000));
    const [, encoded] = /^whsec_(.+)/.exec(spec.Token!) ?? [];
    const signature = createHmac("sha256", encoded ? Buffer.from(encoded, "base64") : spec.Token!)
      .update(`${ID}.${seconds}.${JSON.stringify(body)}`).digest("base64");
    const headers = {
      "webhook-id": ID,
      "webhook-timestamp": seconds,
      "webhook-signature": `v1,${signature}`,
    };
    return { url: addressOf(spec), headers, body };
  },
  ping: (spec) => ({ url: addressOf(spec) }),
};
