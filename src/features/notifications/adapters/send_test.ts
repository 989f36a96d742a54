/** Stand-ins on loopback check the requests against the rules that each service documents. */
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { messageFor } from "../core/message.ts";
import { testNews } from "../core/outbox.ts";
import type { ChannelSpec, News } from "../channel.model.ts";
import { send } from "./send.ts";

const MARKUP = "@everyone <!channel> <@U1> ``` [click](http://a.test) @ann";
const news = (Text: string, Key = "k"): News => ({
  ...testNews("id1", 0),
  Type: "problem",
  Key,
  Text,
});
const LONG = Array.from({ length: 100 }, (_, i) => news("語".repeat(740), `k${i}`));

async function sent(
  spec: Omit<ChannelSpec, "Name">,
  all = [news(MARKUP)],
  answer = () => new Response("ok"),
) {
  const got: { line: string; headers: Headers; text: string }[] = [];
  await using server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    async (request) => {
      const { pathname, search } = new URL(request.url);
      const line = `${request.method} ${pathname}${search}`;
      got.push({ line, headers: new Headers(request.headers), text: await request.text() });
      return answer();
    },
  );
  const address = (spec.URL ?? "HOST").replace("HOST", `127.0.0.1:${server.addr.port}`);
  const whole = { ...spec, Name: "a", URL: `http://${address}` };
  const refusal = await send(whole, messageFor(all, "m1"), new AbortController().signal);
  assert.equal(got.length, 1);
  return { ...got[0]!, body: JSON.parse(got[0]!.text || "null"), refusal };
}

Deno.test("ntfy gets JSON at its root, with at most 4,096 bytes of text", async () => {
  const { line, headers, body, refusal } = await sent({
    Kind: "ntfy",
    URL: "HOST/alerts",
    Token: "tk_1",
  }, LONG);
  assert.deepEqual([line, body.topic, body.priority, refusal], ["POST /", "alerts", 4, undefined]);
  assert.equal(headers.get("authorization"), "Bearer tk_1");
  assert(new TextEncoder().encode(body.message).length <= 4096);
  const basic = await sent({ Kind: "ntfy", URL: "ann:word@HOST/alerts" });
  assert.equal(basic.headers.get("authorization"), `Basic ${btoa("ann:word")}`);
});

Deno.test("Gotify gets plain text at /message, with the key in a header", async () => {
  for (const URL of ["HOST/push", "HOST/push/", "HOST/push/message"]) {
    const { line, headers, body } = await sent({ Kind: "gotify", URL, Token: "A1" });
    assert.deepEqual([line, headers.get("x-gotify-key")], ["POST /push/message", "A1"]);
    assert.equal(body.extras["client::display"].contentType, "text/plain");
    assert(body.message.startsWith(MARKUP));
  }
});

Deno.test("Slack gets no control characters and no markup", async () => {
  const { body } = await sent({ Kind: "slack" });
  assert.doesNotMatch(body.text, /[<>]|@everyone/);
  assert.match(body.text, /&lt;!channel&gt;/);
  assert.equal(body.mrkdwn, false);
});

Deno.test("Discord gets one block of at most 2,000 characters that mentions nobody", async () => {
  const { line, body } = await sent({ Kind: "discord", URL: "HOST/api/webhooks/1/t?thread_id=2" });
  assert.equal(line, "POST /api/webhooks/1/t?thread_id=2&wait=true");
  assert.deepEqual(body.allowed_mentions, { parse: [] });
  assert.match(body.content, /^```\n[^`]+\n```$/);
  const { content } = (await sent({ Kind: "discord" }, LONG)).body;
  assert(content.length <= 2000 && content.includes("And 98 more"));
});

Deno.test("Telegram gets one block of code, measured in UTF-16 units", async () => {
  const { line, body } = await sent({ Kind: "telegram", Token: "1:a", To: "-5" }, [
    news("😀 @ann"),
  ]);
  assert.deepEqual([line, body.chat_id, body.parse_mode], [
    "POST /bot1:a/sendMessage",
    "-5",
    undefined,
  ]);
  assert.deepEqual(body.entities, [{ type: "pre", offset: 0, length: body.text.length }]);
});

Deno.test("a webhook's signature covers its id, time and body", async () => {
  for (const Token of ["key", `whsec_${btoa("key")}`]) {
    const { headers, text, body } = await sent({ Kind: "webhook", Token });
    const signed = `${headers.get("webhook-id")}.${headers.get("webhook-timestamp")}.${text}`;
    const signature = createHmac("sha256", "key").update(signed).digest("base64");
    assert.equal(headers.get("webhook-signature"), `v1,${signature}`);
    assert.deepEqual([body.type, body.data.Text], ["problem", MARKUP]);
  }
});

Deno.test("a ping only fetches its address", async () => {
  const { line, text } = await sent({ Kind: "ping", URL: "HOST/push/k?status=up" });
  assert.deepEqual([line, text], ["GET /push/k?status=up", ""]);
  assert((await sent({ Kind: "ping" }, undefined, () => new Response("OK (not found)"))).refusal);
});

Deno.test("the pause is read in the forms of Slack, Discord and Telegram", async () => {
  const status = 429;
  const answers = [
    new Response("rate_limited", { status, headers: { "retry-after": "30" } }),
    Response.json({ retry_after: 29.9999, global: false }, { status }),
    Response.json({ ok: false, parameters: { retry_after: 30 } }, { status }),
  ];
  for (const answer of answers) {
    assert.equal((await sent({ Kind: "slack" }, undefined, () => answer)).refusal?.waitMs, 30_000);
  }
});

Deno.test("a redirect is not followed, and a reason quotes no answer", async () => {
  const answer = () => new Response("/secret", { status: 307, headers: { location: "/other" } });
  const { refusal } = await sent({ Kind: "slack", URL: "HOST/secret" }, undefined, answer);
  assert.deepEqual(refusal, { reason: "the server redirects to another address (HTTP 307)" });
});
