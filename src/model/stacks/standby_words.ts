/** The words for the state of an app's standby, for the command line and the list of problems. */
import { shellWord } from "../../base/shell_words.ts";
import { limitText } from "../app_words.ts";
import { stretchReason } from "../data/copy_stretch.ts";
import { dataTitle } from "../data/data_title.ts";
import type {
  PreparingStandby,
  ReadyStandby,
  StandbyObstacle,
  WhyByCommand,
} from "./standby_state.ts";
import { withCause } from "../../base/errors.ts";

interface ObstacleWords {
  readonly Sentence: string;
  readonly WayOut: string;
}

const words = (Sentence: string, WayOut: string): ObstacleWords => ({ Sentence, WayOut });

/** Says what prevents the standby of `app`, and what helps. */
export function obstacleWords(app: string, obstacle: StandbyObstacle): ObstacleWords {
  switch (obstacle.Kind) {
    case "no-second-machine":
      return words("the cluster has no second machine", "fleet join-token manager");
    case "node-unavailable":
      return words(`${obstacle.Node} is down, paused or drained`, "fleet node ls");
    case "old-node":
      return words(`${obstacle.Node} has another version of fleet`, "fleet upgrade --all");
    case "cannot-copy":
      return words(
        withCause(`${obstacle.Node} cannot copy data`, obstacle.Problem),
        "fleet doctor",
      );
    case "device":
      return words(
        `${obstacle.Service} uses the device ${obstacle.Path} of its machine`,
        "put that service into an app of its own",
      );
    case "placement":
      return words(obstacle.Problem, obstacle.Command ?? "change the service or the node");
    case "name-taken":
      return words(
        `a copy would replace the data that another app or replica has on ${obstacle.Node}`,
        "fleet volume ls",
      );
    case "stranger":
      return words(
        `container ${obstacle.Container} on ${obstacle.Node} uses data that a copy would replace`,
        `run docker stop ${obstacle.Container} there, or give it another folder or volume`,
      );
    case "files":
      return words(
        `${obstacle.Service} mounts ${obstacle.Path}, which is not copied, and which ${obstacle.Node} lacks`,
        `provide it on ${obstacle.Node}, and list it in the service's label fleet.volumes.shared`,
      );
    case "data-apart":
      return words(
        `its data is on several nodes (${obstacle.Nodes.join(", ")})`,
        `fleet stack move ${app} NODE`,
      );
    case "shared-data":
      return words(
        `${obstacle.App} uses ${dataTitle(obstacle.Name)} too, and has no standby`,
        `fleet stack standby ${obstacle.App}`,
      );
    case "data-missing":
      return words(
        `${dataTitle(obstacle.Name)} is missing on ${obstacle.Node}`,
        `fleet volume inspect ${shellWord(obstacle.Name)}`,
      );
    case "never-copied":
      return words(
        `${obstacle.Node} was lost before all data had a copy`,
        `bring ${obstacle.Node} back`,
      );
    case "updating":
      return words(
        `its safe update has data on ${obstacle.Node} that the copy lacks`,
        `start ${obstacle.Node}, or give the update up with fleet stack cancel ${app}`,
      );
    case "taken-port":
      return words(obstacle.Problem, "stop that program, or publish another port");
    case "no-room":
      return words(obstacle.Problem, "fleet volume prune");
    case "copy-failed":
      return words(obstacle.Problem, "fleet doctor");
    case "image":
      return words(
        `${obstacle.Node} cannot get ${obstacle.Problem}`,
        "run fleet image push where the image is",
      );
    case "no-lease":
      return words(withCause(`${obstacle.Node} got no lease`, obstacle.Problem), "fleet doctor");
  }
}

const WORK: Record<PreparingStandby["Missing"][number], string> = {
  copy: "copying its data",
  images: "fetching its images",
  lease: "arranging the automatic failover",
};

/** `Preparing shop on h2: copying its data, fetching its images`. */
export const preparingText = (app: string, { Node, Missing }: PreparingStandby): string =>
  `Preparing ${app} on ${Node}: ${Missing.map((part) => WORK[part]).join(", ")}`;

const BY_COMMAND: Record<WhyByCommand, string> = {
  "chosen": "The automatic failover is turned off",
  "few-nodes":
    "While fewer than three machines answer, they cannot tell a dead one from a broken cable",
  "no-quorum": "Without its machine, too few managers are left to decide",
  "in-doubt": "Its machine is lost, but may still run it or have newer data",
  "older-files": "It would get older files of its project (see fleet doctor)",
};

/** `45 s`, `10 min`. */
const shortDuration = (ms: number): string =>
  ms % 60_000 === 0 ? `${ms / 60_000} min` : `${Math.round(ms / 1000)} s`;

/** `shop is ready on h2; its data is copied every 1 min`. */
export function readyText(app: string, state: ReadyStandby): string {
  const { Node, CopiedAt, EveryMs, Stretch, Loss } = state;
  if (Loss) return `${app} is ready on ${Node}; ${Loss.Node} is down, so no new copy is made`;
  if (Stretch) return `${app} is ready on ${Node}; ${stretchReason(Stretch)}`;
  const data = CopiedAt ? `its data is copied every ${shortDuration(EveryMs)}` : "it has no data";
  return `${app} is ready on ${Node}; ${data}`;
}

/** How an app whose machine is down will run again. It can follow the app's name. */
export function takeoverText(app: string, { Node, Loss }: ReadyStandby): string {
  const inMs = Loss?.StartsInMs;
  if (inMs === undefined) {
    return `to start it from its standby on ${Node}: fleet stack failover ${app}`;
  }
  return inMs > 0
    ? `starts from its standby on ${Node} within ${limitText(inMs)}`
    : `is about to start from its standby on ${Node}`;
}

/** Says how the app gets to its standby's node if its own machine dies, or has died. */
export function failoverText(app: string, state: ReadyStandby): string {
  const { Node, Failover, Loss } = state;
  switch (Failover.Kind) {
    case "automatic":
      return Loss ? `It ${takeoverText(app, state)}` : automaticText(state, Failover.AfterMs);
    case "by-command": {
      const when = Loss ? "" : " if its machine dies";
      const way = `a person must start it on ${Node}${when}: fleet stack failover ${app}`;
      return `${BY_COMMAND[Failover.Why]}, so ${way}`;
    }
    case "no-majority":
      return `Without ${
        Failover.Down.join(" and ")
      }, too few managers are left to take ${app} over if its machine dies too`;
    case "only-manager":
      return `${Failover.Node} is the only manager, so nothing can take ${app} over if it dies: fleet node promote ${Node}`;
  }
}

function automaticText({ Node, CopiedAt, MaySpread }: ReadyStandby, afterMs: number): string {
  const where = MaySpread && !CopiedAt ? `${Node} or another machine` : Node;
  const start = `If its machine dies, it starts on ${where} by itself after ${limitText(afterMs)}`;
  return MaySpread && CopiedAt
    ? `${start}; services without data may start on another machine`
    : start;
}
