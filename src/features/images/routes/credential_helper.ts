import { FleetError } from "../../../base/errors.ts";
import { textOf } from "../../../base/http/answer.ts";
import { nodeName } from "../../../model/node.ts";
import { helperProgram, isHelperName } from "../model/logins.ts";
import type { Backend } from "../../../api/backend.ts";
import { answerOfNode } from "../../../api/node_answer.ts";

const ANSWER_TIMEOUT_MS = 5_000;
const MAX_ANSWER_BYTES = 1_000;

/**
 * Checks that the credential helper is installed on every manager, because any manager can become
 * the leader. Managers that do not answer are skipped. A malformed helper name is not checked here,
 * because the control method rejects it.
 * @throws FleetError conflict, naming the managers without the program
 */
export async function checkHelper(
  backend: Backend,
  helper: string,
  caller: AbortSignal,
): Promise<void> {
  if (!isHelperName(helper)) return;
  const { value: managers } = await backend.read((view) =>
    [...view.all("node")].filter(({ Role, Status }) =>
      Role === "manager" && Status.State !== "down"
    )
  );
  const signal = AbortSignal.any([caller, AbortSignal.timeout(ANSWER_TIMEOUT_MS)]);
  const lacks = async (nodeId: string) => {
    const request = { taskId: "", nodeId, path: `credential-helper?name=${helper}` };
    const text = await textOf(await answerOfNode(backend, request, signal), MAX_ANSWER_BYTES);
    return (JSON.parse(text) as { Installed?: unknown }).Installed === false;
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
