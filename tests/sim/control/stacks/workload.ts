import { randomInt, type SeededRandom } from "@/src/base/random.ts";
import type { DeployRequest } from "@/src/features/stacks/request/request.model.ts";
import type { View } from "@/src/model/view.ts";
import { pick } from "../workload.ts";
import type { StackClient } from "./client.ts";

const STACKS = ["blog", "shop"];
const IMAGES = ["good:1", "good:2", "good:3", "good:4", "bad:1", "crash:1"];
export const DATA_PATH = "/data";

/** The anonymous volume of a stack's database. Only the stack's list of data knows this name. */
export const inheritedVolume = (stack: string): string => `from-compose-${stack}`;

/** A deployment of the services `db` and `others`. A stack's first one takes over a volume. */
export function requestFor(
  view: View,
  stack: string,
  image: string,
  others: Readonly<Record<string, object>>,
): DeployRequest {
  const db = { image, restart: "always", volumes: [DATA_PATH] };
  const Volumes = { [`${stack}_db`]: { [DATA_PATH]: inheritedVolume(stack) } };
  const Takeover = { Containers: [], Networks: [], Subnets: [], Volumes };
  return {
    File: JSON.stringify({ "x-fleet-rules": "compose", services: { db, ...others } }),
    ...{ Prune: true, TimeoutMs: 60_000 },
    ...(!view.get("stack", stack) && { Takeover }),
  };
}

/**
 * Deploys, rolls back, takes down or cancels a random stack.
 * @throws FleetError unavailable if the leader is lost meanwhile
 */
export async function changeStack(
  client: StackClient,
  view: View,
  random: SeededRandom,
): Promise<void> {
  const stack = pick(random, STACKS);
  const numbers = [...view.all("version")].filter(({ Stack }) => Stack === stack)
    .map(({ Number }) => Number).sort((a, b) => a - b);
  const current = view.get("deployment", view.get("stack", stack)?.Current ?? "");
  // A removal cannot be cancelled.
  const mayCancel = current?.Result === "deploying" && current.Step !== "stop";
  const at = numbers.length > 0 ? random.float() : 1;
  if (at < 0.25) await client.rollBack(stack, pick(random, numbers));
  else if (at < 0.45) await client.down(stack);
  else if (at < 0.55 && mayCancel) await client.cancel(stack);
  else {
    const service = (more: object) => ({ image: pick(random, IMAGES), restart: "always", ...more });
    const others = {
      web: service({ deploy: { replicas: 1 + randomInt(random, 3) } }),
      ...(random.float() < 0.5 && { worker: service({ depends_on: ["db"] }) }),
    };
    const request = requestFor(view, stack, pick(random, IMAGES), others);
    await client.deploy(stack, { ...request, Goal: pick(random, ["healthy", "stable"] as const) });
  }
}
