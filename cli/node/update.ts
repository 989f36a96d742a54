import { FleetError } from "@/src/base/errors.ts";
import type { NodeSpec } from "@/src/model/nodes/node.ts";
import { changedRecord } from "../spec/lists.ts";
import { toRecord } from "../spec/pairs.ts";
import { choice, parseNonNegativeDuration } from "../spec/values.ts";
import { defineVerb } from "../verb.ts";
import { addWaitFlags, waitUntilDrained } from "./drained.ts";
import { getNode } from "@/src/client/nodes.ts";
import { putNode } from "./shared.ts";
import { confirmDrain } from "./left_data.ts";

interface Flags {
  readonly role?: "worker" | "manager";
  readonly availability?: "active" | "pause" | "drain";
  readonly labelAdd?: readonly string[];
  readonly labelRm?: readonly string[];
}

export const verb = defineVerb({
  define: (command) =>
    addWaitFlags(
      command.argument("<node>", "Host name or id, or self"),
      "With --availability drain: wait until no task is left on the node",
      parseNonNegativeDuration,
    )
      .value("--availability <word>", "active, pause or drain", choice("active", "pause", "drain"))
      .value("--role <word>", "worker or manager", choice("worker", "manager"))
      .list("--label-add <label>", "Add or change a label (key=value)")
      .list("--label-rm <key>", "Remove a label").flag(
        "-y, --yes",
        "Do not ask before data is left behind",
      )
      .examples(
        "fleet node update --availability drain h2",
        "fleet node update --label-add zone=a h1",
      ),
  async run(context, [reference = ""], flags) {
    const { client, print } = context;
    if (flags.wait && flags.availability !== "drain") {
      throw new FleetError("invalid", "--wait needs --availability drain");
    }
    const node = await getNode(client, reference);
    const spec = changedNodeSpec(node.Spec, flags);
    if (flags.availability === "drain") {
      await confirmDrain(context, { id: node.ID, name: reference }, flags.yes);
    }
    await putNode(client, node, spec);
    print(reference);
    if (flags.wait) await waitUntilDrained(context, node.ID, flags);
  },
});

/** @throws FleetError not-found when a label to remove does not exist */
function changedNodeSpec(spec: NodeSpec, flags: Flags): NodeSpec {
  for (const key of flags.labelRm ?? []) {
    if (spec.Labels?.[key] === undefined) {
      throw new FleetError("not-found", `the node has no label "${key}" to remove`);
    }
  }
  return {
    ...spec,
    Labels: changedRecord(spec.Labels, toRecord(flags.labelAdd), flags.labelRm),
    ...(flags.role ? { Role: flags.role } : {}),
    ...(flags.availability ? { Availability: flags.availability } : {}),
  };
}
