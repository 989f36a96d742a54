/** The flags and questions with which a person lets a deployment give up lost data or a login. */
import { kindOf } from "@/src/base/errors.ts";
import { printableLine } from "@/src/base/printable.ts";
import { stackPath, submit } from "@/src/features/stacks/deploy/deployments.client.ts";
import {
  type LostData,
  lostSentence,
  startWithout,
} from "@/src/features/stacks/request/lost_data.model.ts";
import type { DeployAnswer, DeployRequest } from "@/src/features/stacks/request/request.model.ts";
import { cleanPath } from "@/src/model/data/task_data.ts";
import { confirm, mayAsk } from "../confirm.ts";
import type { VerbContext } from "../verb.ts";

export const START_EMPTY = [
  "--start-empty <data>",
  "Start without this volume's or folder's data if its node has lost it",
] as const;

export const ACCEPT_DATA = [
  "--accept-data <data>",
  "Start with the files that this volume or folder has now, although its disk is gone",
] as const;

/** The parts of a plan that need the person's consent. */
interface Questions {
  readonly Lost: readonly LostData[];
  readonly Opening?: string;
}

interface Flags {
  readonly acceptData?: readonly string[];
  readonly startEmpty?: readonly string[];
  readonly yes?: boolean;
  readonly dryRun?: boolean;
}

/**
 * Returns a function that submits requests with the person's consent. If lost data or a newly open
 * domain refuses one, it asks on a terminal, and keeps the answer for later requests. `--yes` is no
 * consent.
 */
export function submitter(
  { client, env, warn }: VerbContext,
  stack: string,
  { acceptData = [], startEmpty = [], ...flags }: Flags,
): (request: DeployRequest) => Promise<DeployAnswer> {
  const names = [...acceptData, ...startEmpty].map((name) =>
    /^[./]/.test(name) ? cleanPath(name.startsWith("/") ? name : `${env.cwd()}/${name}`) : name
  );
  let mayOpen = false;
  const send = (request: DeployRequest) =>
    submit(client, stack, {
      ...request,
      ...(names.length > 0 && { StartEmpty: names }),
      ...(mayOpen && { MayOpen: true }),
    });
  return (body) =>
    send(body).catch(async (error) => {
      if (!mayAsk(env, flags) || kindOf(error) !== "conflict") throw error;
      const plan = await client.post<Questions>(`${stackPath(stack)}/plan`, { body });
      const lost = plan.Lost.filter(({ Name }) =>
        !names.some((given) => Name === given || Name === `${stack}_${given}`)
      );
      const opening = mayOpen ? undefined : plan.Opening;
      if (lost.length === 0 && opening === undefined) throw error;
      if (lost.length > 0) {
        for (const one of lost) warn(lostSentence(one));
        await confirm(env, `Give this data up, and ${startWithout(lost)}?`, false);
        names.push(...lost.map(({ Name }) => Name));
      }
      if (opening !== undefined) {
        warn(printableLine(opening));
        await confirm(env, "Open the app without this protection?", false);
        mayOpen = true;
      }
      return await send(body);
    });
}
