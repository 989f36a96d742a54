/** Text from other nodes, registries and engines reaches the terminal without control sequences. */
import assert from "node:assert/strict";
import { type Answer, FakeAgent, refusal } from "./testing/fake_agent.ts";
import { runFleet } from "./testing/fake_environment.ts";
import { answerMore } from "./testing/more_fixture.ts";

const EVIL = "\x1b[2J\x1b]0;x\x07\x9b1A\r\x7f\u202e";
const CONTROLS = /(?!\n|\t)[\p{Cc}\p{Bidi_Control}]/u;
/**
 * Matches the fields that the test leaves unchanged: ids, times and enumerations. The test cannot
 * add escape sequences to these fields, because the CLI's logic depends on their values.
 */
const MEANT =
  /ID$|Id$|^(Container|State|DesiredState|Role|Availability|Mode|Type|Protocol)$|Time|At$/;

/** Adds escape sequences to every free-text field of a response. */
function hostile(answer: Answer): Answer {
  return (request) => {
    const said = answer(request);
    if (said instanceof Response) return said.ok ? said : refusal(said.status, `no${EVIL}`);
    return JSON.parse(JSON.stringify(said), (key, value) => {
      const text = typeof value === "string" && !MEANT.test(key) && Number.isNaN(Date.parse(value));
      return text ? value + EVIL : value;
    });
  };
}

Deno.test("no verb prints terminal control sequences", async () => {
  await using agent = new FakeAgent(hostile(answerMore));
  const verbs = [
    ...["node ls", "node inspect h1", "node inspect --pretty h1", "node ps h1", "info", "ps"],
    ...["service ls", "service ps web2", "service inspect web2", "service inspect --pretty web2"],
    ...["diagnose --lines 0 web2", "network ls", "secret ls", "config ls", "doctor", "audit"],
    ...["node ls --format yaml", "node ls --format {{json .}}", "node inspect nope", "stack ls"],
    ...["node inspect --format {{.Description}} h1", "info --format {{json .}}", "policy show"],
  ];
  let reached = 0;
  for (const verb of verbs) {
    const { out, err } = await runFleet(verb.split(" "), {
      host: agent.host,
      isTTY: true,
      variables: { NO_COLOR: "1" },
    });
    const found = CONTROLS.exec(out + err);
    assert.equal(found, null, `${verb}: ${JSON.stringify((out + err).slice(0, 2_000))}`);
    if ((out + err).includes("[2J")) reached++;
  }
  assert(reached > verbs.length / 2, `only ${reached} verbs printed such a text`);
});

Deno.test("JSON and YAML keep the full text", async () => {
  const node = { ID: "n1", Description: { Hostname: `h1${EVIL}` }, Spec: {}, Status: {} };
  await using agent = new FakeAgent(() => node);
  const { out } = await runFleet(["node", "inspect", "h1"], { host: agent.host });
  assert.equal(JSON.parse(out)[0].Description.Hostname, `h1${EVIL}`);
});

Deno.test("container output is raw, the prefix before it is not", async () => {
  const line = `com.docker.swarm.node.id=n1,a=%1b[2J \x1b[31mred${EVIL}\n`;
  await using agent = new FakeAgent(({ path }) => {
    if (path.endsWith("/logs")) return new Response(frame(line));
    if (path === "/nodes") return [{ ID: "n1", Description: { Hostname: `h1${EVIL}` }, Spec: {} }];
    return path === "/services/web" ? { ID: "s1", Spec: { Name: "web" } } : [];
  });
  const { out, err } = await runFleet(["service", "logs", "--details", "web"], {
    host: agent.host,
  });
  const [before, text] = [out.slice(0, out.indexOf("|")), out.slice(out.indexOf("|"))];
  assert.doesNotMatch(before, CONTROLS, err);
  assert.equal(text, `| a=?[2J \x1b[31mred${EVIL}\n`);
});

/** One frame of standard output in the format of Docker's logs. */
function frame(text: string): Uint8Array<ArrayBuffer> {
  const payload = new TextEncoder().encode(text);
  const bytes = new Uint8Array(8 + payload.length);
  bytes[0] = 1;
  new DataView(bytes.buffer).setUint32(4, payload.length);
  bytes.set(payload, 8);
  return bytes;
}
