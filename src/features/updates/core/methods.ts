/**
 * The control method by which a person asks for a check for newer images now. It only marks the
 * tags as `Wanted`; the leader's loop in `newer_images/leader/check_loop.ts` then asks the
 * registries.
 */
import type { Handlers } from "@/src/core/control/feature.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import { coversStack, type Person } from "@/src/model/access/person.ts";
import { ensureTag } from "../newer_images/core/check_results.ts";
import { hasRoom, isPending } from "../newer_images/core/tag_checks.ts";
import { type Watched, watchedTags } from "../newer_images/core/watched_services.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";

/** People other than administrators ("deployers") get one check of a tag in this time. */
const DEPLOYER_GAP_MS = 10_000;

interface CheckRequest {
  /** The stacks whose images are checked. An empty list means all services. */
  stacks: readonly string[];
  /**
   * Check only the images that have had no check yet. Those are due anyway, so a deployer also
   * gets them for other people's stacks.
   */
  onlyNew: boolean;
  /** Only ask whether each tag has a new image. The search for newer tags waits until it is due. */
  onlyDigests?: boolean;
  /** Set if the person is no administrator. Such requests are rate-limited. */
  deployer?: Pick<Person, "stacks">;
}

interface Methods {
  /** Makes the leader check images now. */
  "outdated.check": { args: CheckRequest; result: null };
}

declare module "@/src/core/control/methods.ts" {
  interface ControlMethods extends Methods {}
}

export const methods: Handlers<keyof Methods> = {
  "outdated.check"({ tx, nowMs }, request) {
    for (const [image, users] of watchedTags(tx)) {
      maybeRequestCheck(tx, { image, users }, request, nowMs);
    }
    return null;
  },
};

/**
 * Marks one tag as wanted, if the request includes it and the person may ask for it again. `image`
 * is the name with the tag, and `users` are the services that run it.
 */
function maybeRequestCheck(
  tx: Transaction,
  { image, users }: { readonly image: string; readonly users: readonly Watched[] },
  { stacks, onlyNew, onlyDigests, deployer }: CheckRequest,
  nowMs: number,
): void {
  const requestedStacks = users
    .map(({ service }) => service.Spec.Labels?.[STACK_LABEL] ?? "")
    .filter((stack) => stacks.length === 0 || stacks.includes(stack));
  // `hasRoom` is false for a new tag while the table of tags is full.
  if (requestedStacks.length === 0 || !hasRoom(tx, image)) return;

  const stored = tx.get("tag", image);
  // A waiting request covers this one, unless it is only for the digest and this one is for more.
  const isAlreadyRequested = stored?.Wanted && (onlyDigests || !stored.OnlyDigest);
  if (deployer && isAlreadyRequested) return;

  // "New" means that a service still awaits a check of this tag, and none has begun (`Tries`).
  const isNew = !stored?.Tries && users.some((user) => isPending(stored, user));
  if (!isNew && onlyNew) return;
  const isDeployersRepeat = deployer && !isNew;
  if (isDeployersRepeat) {
    // The distance counts in both directions, so a clock that was set back blocks nobody for long.
    const isTooSoon = Math.abs(nowMs - timeMs(stored?.WantedAt)) < DEPLOYER_GAP_MS;
    if (isTooSoon || !requestedStacks.some((stack) => coversStack(deployer, stack))) return;
  }

  const { OnlyDigest, ...tag } = ensureTag(tx, image);
  // A request for digests must not shorten a full check that is already requested.
  const isShort = onlyDigests && (OnlyDigest || !tag.Wanted);
  tx.update("tag", {
    ...tag,
    Wanted: true,
    ...(isShort && { OnlyDigest: true }),
    ...(isDeployersRepeat && { WantedAt: timeText(nowMs) }),
  });
}
