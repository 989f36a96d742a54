import assert from "node:assert/strict";
import type { LabHost } from "../../src/adapters/lab_hosts/host.ts";
import { withFleetLab } from "../lab/support/fleet_lab.ts";
import { until } from "../support/until.ts";
import { askUi, UI, UI_ARGS } from "../lab/support/dashboard_attacks.ts";

interface Session {
  readonly csrf: string;
  readonly role: string;
  readonly user: string;
  readonly expiresAt: number;
}

async function logIn(host: LabHost, url: string) {
  const body = JSON.stringify({ link: url.split("#link=")[1] });
  const answer = await askUi(host, "/session", { origin: UI }, body);
  assert.equal(answer.status, 200, answer.body);
  const session = JSON.parse(answer.body) as Session;
  return { session, headers: { cookie: answer.cookie, "x-fleet-csrf": session.csrf } };
}

Deno.test("each manager gives a page links to the others, with the rights and the end of its session", async () => {
  await withFleetLab("managers-ui", 2, async (lab) => {
    await lab.form({ managers: 2 });
    const [h1, h2] = [lab.host("h1"), lab.host("h2")];
    for (const flags of [[], ["--read-only"]]) {
      const link = (await lab.fleet("h1", "ui", "-q", ...flags)).trim();
      const { session, headers } = await logIn(h1, link);
      let found: { name: string; url: string }[] = [];
      await until("h2 gives a link", async () => {
        found = JSON.parse((await askUi(h1, "/live/elsewhere", headers)).body);
        return found.length > 0;
      });
      assert.deepEqual(found.map(({ name }) => name), ["h2"]);
      const other = await logIn(h2, found[0]!.url);
      for (const field of ["role", "user", "expiresAt"] as const) {
        assert.equal(other.session[field], session[field], field);
      }
      assert.equal((await askUi(h2, "/live/snapshot", other.headers)).status, 200);
    }
  }, { agentArgs: UI_ARGS });
});
