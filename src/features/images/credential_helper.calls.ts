import { FleetError } from "@/src/base/errors.ts";
import { callNode, type RequestLink } from "@/src/model/calls/call_node.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import { IMAGE_CALLS } from "./model/image_calls.ts";
import { helperProgram, isHelperName } from "./model/logins.ts";

/**
 * Checks that the credential helper is installed on every manager, because any manager can become
 * the leader. Managers that do not answer are skipped. A malformed helper name is not checked here,
 * because the control method rejects it.
 * @throws FleetError conflict, naming the managers without the program
 */
export async function checkHelper(
  link: RequestLink,
  helper: string,
  signal: AbortSignal,
): Promise<void> {
  if (!isHelperName(helper)) return;
  const { value: managers } = await link.read(
    (view) =>
      [...view.all("node")].filter(({ Role, Status }) =>
        Role === "manager" && Status.State !== "down"
      ),
    signal,
  );
  const lacks = async (nodeId: string) => {
    const { Installed } = await callNode(
      link,
      nodeId,
      IMAGE_CALLS["credential-helper"],
      { name: helper },
      { signal },
    );
    return !Installed;
  };
  const answers = await Promise.all(managers.map(({ ID }) => lacks(ID).catch(() => false)));
  const names = managers.filter((_, i) => answers[i]).map(nodeName).sort().join(", ");
  if (names === "") return;
  throw new FleetError(
    "conflict",
    `${helperProgram(helper)} is not installed on ${names}: install it on all managers, ` +
      "in a folder of the agent's PATH",
  );
}
