import { withCause } from "@/src/base/errors.ts";
import { DASHBOARD_PORT, type DashboardStatus } from "@/src/model/cluster/dashboard.ts";
import { ApiError } from "@/src/client/client.ts";
import { NotConvergedError } from "../exit_codes.ts";
import { parseUint } from "../spec/values.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { printLink } from "./link.ts";
import { statusText } from "./status.ts";
import { AGAIN, poll } from "../poll.ts";

const WAIT_MS = 10_000;
const LOOK_MS = 250;

export const verb = defineVerb({
  define: (command) =>
    command
      .value("--domain <name>", 'Also serve it under this name, on port 443 ("" removes it)')
      .value(
        "--port <uint>",
        `Port on each manager (default ${DASHBOARD_PORT})`,
        parseUint,
      )
      .flag("-q, --quiet", "Print the login link only")
      .examples(
        "fleet ui enable",
        "fleet ui enable --domain fleet.example.com",
        "fleet ui enable --domain fleet.example.com,allow=private",
      ),
  async run(context, _args, { domain, port, quiet = false }) {
    const { client, print, warn } = context;
    await client.post("/fleet/ui", { body: { Port: port, Domain: domain } });
    const status = await settled(context);
    const failed = status.Managers.filter(({ Fingerprint }) => !Fingerprint).map(({ Name }) =>
      Name
    );
    if (!quiet) print(statusText(status));
    if (failed.length < status.Managers.length) {
      if (!quiet) {
        print(
          "\nBrowsers warn of the cluster's certificates: compare the fingerprint, or import fleet domain root.",
        );
        print("If the page does not load, open its port in the firewall.");
        print(
          "Log in with this link. fleet ui prints a new one, and fleet user add makes an account.\n",
        );
      }
      await printLink(context, { quiet }).catch((error) => {
        if (!(error instanceof ApiError)) throw error;
        warn(withCause("No link was made", error));
      });
    }
    if (failed.length > 0) {
      throw new NotConvergedError(
        `the dashboard is not served on ${
          failed.join(", ")
        } yet: fleet keeps trying, see fleet ui status`,
      );
    }
  },
});

/** Waits until every manager and the domain serve the dashboard, or for {@link WAIT_MS}. */
function settled({ client, env }: VerbContext): Promise<DashboardStatus> {
  const untilMs = env.now() + WAIT_MS;
  return poll(env, { everyMs: LOOK_MS }, async () => {
    const status = await client.get<DashboardStatus>("/fleet/ui");
    const isReady = !status.DomainProblem &&
      status.Managers.every(({ Fingerprint }) => Fingerprint);
    return isReady || env.now() >= untilMs ? status : AGAIN;
  });
}
