/**
 * Chooses what is said about an app, and in which order. `fleet status` prints these notes below
 * the app's row, and the dashboard shows them as rows of the app's facts.
 */
import type { Action } from "@/src/model/app_verdict.ts";
import { causeText, hasOutage, STATE_WORDS, stepText } from "@/src/model/app_words.ts";
import { outsideText } from "@/src/model/networks/outside_words.ts";
import type { ReadyStandby } from "@/src/model/stacks/standby_state.ts";
import {
  failoverText,
  obstacleWords,
  preparingText,
  readyText,
  takeoverText,
} from "@/src/model/stacks/standby_words.ts";
import type { AppStatus, ClusterStatus } from "./app_status.model.ts";
import {
  agoText,
  crowdedText,
  outlookWords,
  standbyWords,
  stretchWords,
  tellingOutlooks,
  type Words,
} from "./words.model.ts";
import { withCause } from "@/src/base/errors.ts";

export interface Note extends Words {
  /** The heading of its row in the dashboard. */
  readonly topic: string;
  /** Set if `text` continues the topic, so that a line of text needs both. */
  readonly needsTopic?: true;
  /** The buttons that do the work of the command in `text`. */
  readonly actions?: readonly Action[] | undefined;
}

/** The facts of the cluster that decide what is true of each app. */
export type Situation = Pick<ClusterStatus, "At" | "HasLeader" | "IsSettling" | "Machines">;

/** The problems that an app's row and its other notes tell already. */
const TOLD_KINDS = ["standby", "app-away"];
const MAX_PROBLEMS = 2;
const MAX_REASON = 300;

/** A note as one line of text. */
export const noteText = ({ topic, needsTopic, text }: Note): string =>
  needsTopic ? `${topic[0]!.toLowerCase()}${topic.slice(1)}: ${text}` : text;

/** @param isDetailed gives whole reasons, and the death of each of the app's machines */
export function notesOf(app: AppStatus, situation: Situation, isDetailed: boolean): Note[] {
  const notes = [
    ...cloneNotes(app, situation),
    ...verdictNotes(app, situation, isDetailed),
    ...awayNotes(app),
    ...(app.Closed ?? []).map((text) => warning("Ports", text)),
    ...readyStandbyNotes(app),
    ...outlookNotes(app, situation).slice(0, isDetailed ? undefined : 1),
    ...app.Proof ? [{ topic: "Backup", needsTopic: true as const, ...app.Proof }] : [],
    ...noteIfAny("Copies", stretchWords(app)),
    ...noteIfAny("Standby", situation.IsSettling ? undefined : standbyWords(app)),
    ...app.Crowded.map((crowded) => warning("Replicas", crowdedText(crowded))),
    ...(app.OutsideContainers ?? []).map((some) => warning("Names", outsideText(app.Name, some))),
  ];
  // Without a leader, every change is refused.
  return situation.HasLeader ? notes : notes.map((note) => ({ ...note, actions: undefined }));
}

const warning = (topic: string, text: string): Note => ({ topic, tone: "busy", text });

const noteIfAny = (topic: string, words: Words | undefined): Note[] =>
  words ? [{ topic, ...words }] : [];

function cloneNotes({ Clone }: AppStatus, { At }: Situation): Note[] {
  if (!Clone) return [];
  const kind = Clone.IsOpen ? "open" : "sealed";
  const text = `${kind} clone of ${Clone.Of}, with its data of ${
    agoText(Clone.At, Date.parse(At))
  }`;
  return [{ topic: "Clone", tone: "idle", text }];
}

/** What has happened to the app, and what comes next or helps. */
function verdictNotes(app: AppStatus, situation: Situation, isDetailed: boolean): Note[] {
  // The line about the leader has the cause and the command for all apps.
  if (!situation.HasLeader && app.State === "unknown") return [];
  const takeover = takeoverNote(app, situation);
  if (takeover && !isDetailed) return [takeover];
  const tone = STATE_WORDS[app.State].tone === "bad" ? "bad" : "busy";
  const causes = causesOf(app, isDetailed).map((text): Note => ({ topic: "Problem", tone, text }));
  const next = takeover ?? stepNote(app, situation);
  return next ? [...causes, next] : causes;
}

/** How an app whose machine is down will run again. Undefined if it has no standby that is ready. */
function takeoverNote(app: AppStatus, { HasLeader }: Situation): Note | undefined {
  const { Name, Standby, Next } = app;
  if (!HasLeader || !hasOutage(app) || Standby.State !== "ready" || !Standby.Loss) return undefined;
  return { ...warning("Next", takeoverText(Name, Standby)), actions: Next?.Actions };
}

function stepNote({ Name, Next, Problems }: AppStatus, { HasLeader }: Situation): Note | undefined {
  const canAct = HasLeader || Problems?.[0]?.Kind === "quorum-lost";
  // `fleet status APP` is the step of a failover, whose lines are among these notes already.
  if (!Next || !canAct || Next.Command === `fleet status ${Name}`) return undefined;
  return { ...warning("Next", stepText(Next)), actions: Next.Actions };
}

function causesOf(app: AppStatus, isDetailed: boolean): string[] {
  const { Trouble, Problems = [] } = app;
  const problems = Problems.filter(({ Kind }) => !TOLD_KINDS.includes(Kind));
  const isTrouble = ({ Subject }: { Subject: string }) => Subject === Trouble?.Service;
  const reason = problems.find(isTrouble)?.Cause ?? Trouble?.Reason;
  const causes = [
    ...Trouble ? [`${Trouble.Service}: ${reason}`] : [],
    ...problems.filter((problem) => !isTrouble(problem))
      .map(({ Subject, Cause }) =>
        Subject === `stack ${app.Name}` ? Cause : causeText(Subject, Cause)
      ),
  ];
  if (causes.length === 0 && app.State === "unreachable") return ["fleet's proxy does not run"];
  return isDetailed ? causes : causes.slice(0, hasOutage(app) ? 1 : MAX_PROBLEMS).map(beginningOf);
}

/** A reason can fill the screen. The detailed notes have all of it. */
function beginningOf(text: string): string {
  const letters = [...text];
  return letters.length <= MAX_REASON ? text : `${letters.slice(0, MAX_REASON - 1).join("")}…`;
}

/** Why an app is not at its home, and what brings it back. */
function awayNotes({ Home }: AppStatus): Note[] {
  if (Home?.Kind !== "away") return [];
  const text = `away since the ${Home.Cause} of its home ${Home.Machine}; ${Home.ReturnText}`;
  return [{ ...warning("Home", text), actions: Home.Actions }];
}

function readyStandbyNotes(app: AppStatus): Note[] {
  if (hasOutage(app) || app.Standby.State !== "ready") return [];
  const tone = app.IfMachineDies[0]?.Kind === "stays-down" ? "busy" : "ok";
  return [{ topic: "Standby", needsTopic: true, tone, text: `ready on ${app.Standby.Node}` }];
}

function outlookNotes(app: AppStatus, { At }: Situation): Note[] {
  return tellingOutlooks(app).map((outlook) => ({
    topic: `If ${outlook.Machine} dies`,
    needsTopic: true,
    ...outlookWords(app, outlook, Date.parse(At)),
  }));
}

/** The state of a standby, with sentences that explain it. */
interface Report extends Words {
  readonly details: readonly string[];
}

/** The longer form of the notes on an app's standby, in the words of `fleet stack standby`. */
export function standbyReport(app: AppStatus, situation: Situation): Report {
  const { Name, Standby } = app;
  switch (Standby.State) {
    case "off":
      return { tone: "idle", text: `${Name} has no standby`, details: [] };
    case "preparing":
      return { tone: "busy", text: preparingText(Name, Standby), details: [] };
    case "prevented": {
      const details = Standby.Reasons.map((reason) => obstacleWords(Name, reason))
        .map(({ Sentence, WayOut }) => `${Sentence}: ${WayOut}`);
      return { tone: "bad", text: `The standby of ${Name} is not ready`, details };
    }
    case "ready":
      return readyReport(app, Standby, situation);
  }
}

/** The stored state of a standby knows nothing of machines that have just fallen silent. */
function readyReport(app: AppStatus, standby: ReadyStandby, situation: Situation): Report {
  const { Name, IfMachineDies: [worst] } = app;
  const { Node, CopiedAt, CopyProblem, Failover, Loss } = standby;
  const nowMs = Date.parse(situation.At);
  const age = CopiedAt ? [`The copy was made ${agoText(CopiedAt, nowMs)}.`] : [];
  const doubt = doubtAbout(app, situation);
  if (doubt) {
    const text = `${Name} is ready on ${Node}; ${doubt}, so no new copy is made`;
    return { tone: "busy", text, details: age };
  }
  const staysDown = !Loss && worst?.Kind === "stays-down";
  const failover = staysDown
    ? `If ${worst.Machine} dies, it ${outlookWords(app, worst, nowMs).text}`
    : failoverText(Name, standby);
  const failure = CopyProblem ? [withCause("There is no newer copy", CopyProblem)] : [];
  const isWell = !Loss && !CopyProblem && !staysDown && Failover.Kind === "automatic";
  return {
    tone: isWell ? "ok" : "busy",
    text: readyText(Name, standby),
    details: [...age, ...failure, `${failover}.`],
  };
}

/** Why nothing can be promised for the app now; undefined if its machines are heard. */
function doubtAbout(app: AppStatus, { HasLeader, Machines }: Situation): string | undefined {
  if (!HasLeader) return "the cluster has no leader";
  const silent = Machines.find(({ Name, State }) =>
    State === "silent" && app.Machines.includes(Name)
  );
  return silent && `${silent.Name} does not answer`;
}
