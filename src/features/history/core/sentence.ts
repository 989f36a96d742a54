import { dataTitle } from "@/src/model/data/task_data.ts";
import type { DeploymentResult, VersionCause } from "@/src/model/stacks/versions.ts";
import type { News } from "../model/happening.ts";
import { withShortDigest } from "@/src/model/images/image_digest.ts";
import { causeSuffix } from "@/src/base/errors.ts";
import { withoutTaskWord } from "@/src/model/tasks/task_restarts.ts";

export function sentenceOf(news: News): string {
  const { Kind, Service, Node, Author, From, To, Count = 1 } = news;
  const why = causeSuffix(withoutTaskWord(news.Reason ?? ""));
  const where = `${Count > 1 ? ` ${Count} times` : ""}${Node ? ` on ${Node}` : ""}`;
  const by = Author ? ` by ${Author}` : "";
  const data = news.Data ? ` of ${news.Data}` : "";
  switch (Kind) {
    case "crashed":
      return `${Service} ${why ? `crashed${where}${why}` : `ended${where} with exit code 0`}`;
    case "unstarted":
      if (news.Data) return `a second copy of ${Service} was stopped${where}${why}`;
      return `${Service} failed to start${where}${why}`;
    case "unhealthy":
      return `${Service} became unhealthy${where}${why}`;
    case "interrupted":
      return `${Service} was interrupted${where}, as by a reboot or docker stop${why}`;
    case "deployed":
      if (news.Cause) return earlierVersion(news, news.Cause, by) + why;
      return (news.Data ? wayBack(news) : deployment(news, by)) + why;
    case "taken-down":
      if (news.Data) return `the app was stopped for the restore${data}`;
      return `the stack was taken down${by}`;
    case "created":
      return `${Service} was created${by} with ${withShortDigest(To)}`;
    case "changed":
      if (news.Data) {
        return `${dataTitle(news.Data)}${where} was replaced, and its new files are used`;
      }
      return `${Service} was changed${by}${
        To ? ` from ${withShortDigest(From)} to ${withShortDigest(To)}` : ""
      }`;
    case "scaled":
      return `${Service} was scaled${by} from ${From} to ${To}`;
    case "restarted":
    case "stopped":
    case "started":
    case "removed":
      return `${Service} was ${Kind}${by}`;
    case "update-paused":
      return `the update of ${Service} has stopped${why}`;
    case "rolled-back":
      return `${Service} was rolled back${by || why}`;
    case "node-lost":
      return `node ${Node} was lost`;
    case "node-away":
      return `node ${Node} shut down, or its engine stopped`;
    case "node-back":
      return `node ${Node} is back`;
    case "node-drained":
      return `node ${Node} was drained`;
    case "away-drain":
      return `the app moved to ${Node} for a drain, and returns to its home ${From} after it`;
    case "away-loss":
      return `the app moved to ${Node}, and returns when its home ${From} is back`;
    case "away-failover":
      return `the app failed over to ${Node}; to return once its home is back: ` +
        `fleet stack move ${news.Apps[0]} ${From}`;
    case "away-further":
      return `the app moved on to ${Node} for a drain, and is still away from its home ${From}`;
    case "at-home":
      return `the app is at home on ${Node}`;
    case "backup":
    case "restore":
      return `the ${Kind}${data} ${why ? `failed${why}` : "succeeded"}`;
    case "update":
      if (why) return `the safe update ended${why}`;
      return news.Services
        ? `the safe update is done, but has not checked ${news.Services.join(", ")}`
        : "the safe update succeeded";
    case "move":
      return `the move${data} from ${From} to ${To} ${why ? `failed${why}` : "succeeded"}`;
  }
}

function deployment({ Number, Result, Services = [] }: News, by: string): string {
  const changed = Services.length > 0 ? `, changing ${Services.join(", ")}` : "";
  const subject = `the deployment of version ${Number}${by}`;
  switch (Result) {
    case "converged":
      return `version ${Number} was deployed${by}${changed}`;
    case "failed":
      return `${subject} failed`;
    case "aborted":
      return `${subject} failed before it changed anything`;
    case "replaced":
      return `${subject} was replaced by the next one`;
    case "interrupted":
      return `${subject} had no result yet when the app was taken down`;
    case "cancelled":
      return `${subject} was cancelled`;
    default:
      return `version ${Number} is being deployed${by}${changed}`;
  }
}

const ENDINGS: Readonly<Record<DeploymentResult, string>> = {
  deploying: ", and is starting",
  converged: "",
  failed: ", and has failed",
  aborted: ", and failed before it changed anything",
  replaced: ", and was replaced by the next one",
  interrupted: ", and had no result yet when the app was taken down",
  cancelled: ", and was cancelled",
};

/** A deployment that brings back an earlier version. */
function earlierVersion({ Number, Result }: News, cause: VersionCause, by: string): string {
  const what = cause === "undo" ? "fleet's undo of an update" : `a ${cause}${by}`;
  return `version ${Number} is ${what}${ENDINGS[Result ?? "deploying"]}`;
}

/** An undo or a rollback with the data, whose cause was not stored because a manager was older. */
function wayBack({ Number, Result }: News): string {
  const version = `as version ${Number}`;
  if (Result === "deploying") return `the old version is being put back, ${version}`;
  if (Result === "failed") return `the old version was put back, ${version}, and has failed`;
  return `the old version was put back, ${version}`;
}

export function hasFailed({ Kind, Reason, Result, Author }: News): boolean {
  if (Kind === "rolled-back") return Author === undefined;
  if (Kind === "interrupted") return false;
  return Reason !== undefined || Result === "failed" || Result === "aborted" ||
    Kind === "node-lost" || Kind === "unhealthy";
}
