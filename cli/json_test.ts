import assert from "node:assert/strict";
import { COMMANDS } from "./commands.ts";
import { FakeAgent } from "./testing/fake_agent.ts";
import { runFleet } from "./testing/fake_environment.ts";
import { answerMore } from "./testing/more_fixture.ts";
import type { Entry } from "./verb.ts";
import { NETWORKS, TASKS } from "./testing/fixture.ts";

/** Last words of the verbs that change something, or run a program. All others must print JSON. */
const ACTING = new Set(
  `add address agent approve backup cancel certificate create cut demo demote deploy disable down
  drain edit eject enable end exec heal init join kill leave login logout move net open password pause promote
  prune push rebalance recover rename renumber share reset restart restore resume retry revoke rm rollback
  attach commit export unpause rotate-keys run scale set ssh start stop swarm sync test unlock up update upgrade use use-copy
  off on standby reset-factor port build cp pull top wait repair checkout clone failover home unprotect`
    .split(/\s+/),
);
/** These print files for other programs. */
const GENERATORS = ["completion", "man"];

/** The arguments for each way in which a verb reads. A noun's entry holds for `inspect` and `ps`. */
const ARGUMENTS: Readonly<Record<string, readonly string[]>> = {
  "backup": ["--inspect --passphrase-file /work/pass /work/pass"],
  "config": ["site"],
  "compose events": [],
  "compose logs": [],
  "compose stats": ["--no-stream"],
  "diagnose": ["web2"],
  "domain set": [""],
  "events": ["--until 0s"],
  "image": ["shop/web:2"],
  "join-token": ["worker", "--rotate manager"],
  "lab env": ["h1"],
  "logs": ["web2"],
  "machine env": ["root@h1"],
  "network": [NETWORKS[0]!.Name],
  "node": ["h1"],
  "secret": ["tls2"],
  "service": ["web2"],
  "service logs": ["web2"],
  "stack": ["shop"],
  "stack diff": ["--resolve-image never new"],
  "stack export": ["shop"],
  "stack history": ["shop", "shop 1", "--log shop"],
  "stack services": ["shop"],
  "task": [TASKS[0]!.ID],
  "volume": ["db_data"],
  "volume check": ["checked"],
};
const FILES = {
  "compose.yaml": "services: { web: { image: nginx } }",
  "/work/pass": "a long passphrase",
};
const SNAPSHOT = { ID: "4f2a91c0", Volume: "checked", Node: "h2", Time: "2026-11-20T03:00:00Z" };
const ANSWERS: Readonly<Record<string, unknown>> = {
  "/fleet/repository": { URL: "/mnt/nas" },
  "/fleet/repository/snapshots": [SNAPSHOT],
  "/fleet/repository/stacks": [],
  "/fleet/volumes/checked/check": { ID: "job", Snapshot: SNAPSHOT },
  "/fleet/volumes/checked": { LastCheck: { ID: "job", Bytes: 1 } },
  "/fleet/stacks/shop/versions/latest/record": { Version: 1, Warnings: [], Output: "" },
  "/fleet/repos": [],
  "/fleet/channels": [],
};

function paths(entries: Readonly<Record<string, Entry>>): string[][] {
  return Object.entries(entries).flatMap(([name, { load, verbs = {} }]) =>
    [...(load ? [[]] : []), ...paths(verbs)].map((rest) => [name, ...rest])
  );
}

/** Whether the text is one JSON value, or one on each line. An empty list prints nothing. */
function isJson(text: string): boolean {
  return [[text], text.split("\n").filter(Boolean)].some((parts) => {
    try {
      return parts.every((part) => typeof JSON.parse(part) === "object");
    } catch {
      return false;
    }
  });
}

Deno.test("every reading command prints only JSON with --format json", async () => {
  await using agent = new FakeAgent((request) => ANSWERS[request.path] ?? answerMore(request));
  const failures: string[] = [];
  for (const path of paths(COMMANDS)) {
    const [name, last] = [path.join(" ").replace(/^swarm /, ""), path.at(-1)!];
    if (GENERATORS.includes(name) || (ACTING.has(last) && !ARGUMENTS[name])) continue;
    for (const args of ARGUMENTS[name.replace(/ (inspect|ps)$/, "")] ?? [""]) {
      const words = [...path, "--format", "json", ...args.split(" ").filter(Boolean)];
      const { code, out, err } = await runFleet(words, {
        host: agent.host,
        files: FILES,
        variables: { HOME: "/home/ann" },
      });
      // The doctor finds errors in this cluster.
      const ran = code === 0 || (name === "doctor" && out !== "");
      if (!ran || !isJson(out)) failures.push(`${words.join(" ")}: ${err}${out.slice(0, 100)}`);
    }
  }
  assert.deepEqual(failures, []);
});
