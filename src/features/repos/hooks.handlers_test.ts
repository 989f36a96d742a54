import assert from "node:assert/strict";
import { heardHook } from "./hooks.handlers.ts";

const SECRET = "5ec4e7";
const encode = (text: string) => new TextEncoder().encode(text);

function world() {
  const looks: unknown[] = [];
  const view = {
    byName: (table: string, name: string) =>
      table === "repo" && name === "home"
        ? { ID: "r1" }
        : table === "secret" && name === "home.repo-hook"
        ? { Spec: { Data: encode(SECRET).toBase64() } }
        : undefined,
  };
  const backend = {
    read: (look: (given: unknown) => unknown) => Promise.resolve({ value: look(view) }),
    call: (method: string, args: unknown, _signal: AbortSignal, actor: string) => {
      looks.push([method, args, actor]);
      return Promise.resolve({ wish: "w" });
    },
  };
  return { looks, backend: backend as never };
}

const request = (headers: Record<string, string>, body: BodyInit) =>
  new Request("http://fleet/hooks/home", { method: "POST", headers, body });

Deno.test("a webhook needs the repository's secret, in the form of GitHub, Gitea, Forgejo or GitLab", async () => {
  const { looks, backend } = world();
  const body = '{"ref":"refs/heads/main","author":"Zoë"}';
  const hash = { name: "HMAC", hash: "SHA-256" };
  const key = await crypto.subtle.importKey("raw", encode(SECRET), hash, false, ["sign"]);
  const signature = new Uint8Array(await crypto.subtle.sign(hash, key, encode(body))).toHex();
  const send = (headers: Record<string, string>, name = "home") =>
    heardHook(backend, name, request(headers, body));
  for (
    const headers of [
      { "x-hub-signature-256": `sha256=${signature}` },
      { "x-gitea-signature": signature },
      { "x-forgejo-signature": signature },
      { "x-gitlab-token": SECRET },
    ]
  ) await send(headers);
  assert.deepEqual(looks, Array(4).fill(["repo.look", { id: "r1" }, "webhook of home"]));
  const wrong = signature.replace(/^./, (first) => first === "0" ? "1" : "0");
  for (
    const headers of [
      {},
      { "x-hub-signature-256": `sha256=${wrong}` },
      { "x-hub-signature-256": "" },
      { "x-gitlab-token": "" },
      { "x-gitlab-token": `${SECRET}0` },
    ]
  ) await assert.rejects(send(headers as Record<string, string>), /no repo with this name/);
  await assert.rejects(send({ "x-gitlab-token": SECRET }, "other"), /no repo with this name/);
  assert.equal(looks.length, 4);
});

Deno.test("the number of bodies read at once is limited, and a body without proof is not read", async () => {
  const { backend } = world();
  const open: ReadableStreamDefaultController[] = [];
  const endless = () => new ReadableStream({ start: (controller) => void open.push(controller) });
  const signed = { "x-hub-signature-256": "0".repeat(64) };
  const refused = /no repo with this name/;
  await assert.rejects(heardHook(backend, "other", request(signed, endless())), refused);
  await assert.rejects(heardHook(backend, "home", request({}, endless())), refused);
  await assert.rejects(
    heardHook(backend, "home", request({ "x-gitlab-token": "x" }, endless())),
    refused,
  );
  open.splice(0);
  const begun = Array.from(
    { length: 8 },
    () => assert.rejects(heardHook(backend, "home", request(signed, endless())), refused),
  );
  await assert.rejects(heardHook(backend, "home", request(signed, "{}")), /send it again/);
  for (const controller of open) controller.close();
  await Promise.all(begun);
  await assert.rejects(heardHook(backend, "home", request(signed, "{}")), refused);
});
