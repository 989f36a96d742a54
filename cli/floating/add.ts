import { NotConvergedError } from "../exit_codes.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { listFloating, namesOf } from "./listed.ts";
import { AGAIN, poll } from "../poll.ts";
import { withCause } from "@/src/base/errors.ts";

const POLL_MS = 500;
const MAX_POLLS = 60;
/** A node that does not hear the holder takes the address too, within this many polls. */
const STEADY_POLLS = 5;

export const verb = defineVerb({
  define: (command) =>
    command.argument("<address>", "A free IPv4 address of the nodes' LAN, outside the DHCP range")
      .list("--node <node>", "Let only these nodes hold it (default: the nodes on its LAN)")
      .flag("--force", "Add it although the nodes run in a cloud")
      .flag("-d, --detach", "Do not wait until a node holds it")
      .addHelpText(
        "after",
        "\nOne healthy node holds the address, and domains and published ports answer there. Another node\n" +
          "takes it over within 5 seconds, also without a manager. Run this again to change the nodes.",
      ).examples(
        "fleet floating add 192.168.1.250",
        "fleet floating add --node h1 --node h2 192.168.1.250",
      ),
  async run(context, [Address = ""], { node = [], force = false, detach }) {
    await context.client.post("/fleet/floating", { body: { Address, Nodes: node, Force: force } });
    context.print(detach ? Address : await untilHeld(context, Address));
  },
});

function untilHeld({ client, env, warn }: VerbContext, address: string): Promise<string> {
  let steady = 0;
  return poll(env, { everyMs: POLL_MS }, async (polls) => {
    const found = (await listFloating(client)).find(({ Address }) => Address === address);
    const { Holders = [], Standby = [], Problem } = found ?? {};
    steady = Holders.length === 1 ? steady + 1 : 0;
    if (steady > STEADY_POLLS) {
      if (Problem) warn(Problem);
      return `${namesOf(Holders)} holds ${address}, and ${
        namesOf(Standby) || "no other node"
      } can take it over`;
    }
    if (polls >= MAX_POLLS) {
      throw new NotConvergedError(
        withCause(`${address} was added, but does not work`, Problem ?? "see fleet floating ls"),
      );
    }
    return AGAIN;
  });
}
