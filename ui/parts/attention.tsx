import { ChevronDown, ChevronUp, TriangleAlert } from "lucide";
import { allowedActions, get, isOperator } from "../api.ts";
import { type Cause, needsAttention } from "../attention.ts";
import { inLocalTime, plain } from "../format.ts";
import { useLoaded } from "../hooks.ts";
import { readLogLines } from "../log_frames.ts";
import { hasOutage, headlineOf, isNamed, stepBeyondList, stepText } from "@/src/model/app_words.ts";
import type { AppVerdict } from "@/src/model/app_verdict.ts";
import type { Problem, Recovery } from "@/src/model/problem.ts";
import { KnownProblems, useProblemList, useRecoveries } from "../problems.ts";
import { givesUp, recoveryLabel, recoveryLoss, recoveryPage } from "../recovery_words.ts";
import { toneOfProblems } from "../states.ts";
import { ActionButtons, withWholeTimes } from "./app_status.tsx";
import { Icon } from "./icon.tsx";
import { useContext, useEffect, useState } from "preact/hooks";
import type { ComponentChildren } from "preact";
import { LogLines } from "./log_lines.tsx";
import { cutAfterWord } from "@/src/model/containers/output_lines.ts";

/** Maximum number of problems shown at once. */
const MAX_PROBLEMS = 12;
/** Maximum number of affected objects listed per problem. */
const MAX_PLACES = 12;
const PLACES_IN_LINE = 3;
const CAUSE_CHARS = 68;
const MAX_WAYS = 3;
const MAX_WAIT_MS = 1_500;
const LAST_LINES = 5;

/** Shows the current problems above `children`. These wait a moment, or they would jump down. */
export function NeedsAttention({ children }: { children: ComponentChildren }) {
  const list = useContext(KnownProblems);
  const [isLate, setLate] = useState(false);
  useEffect(() => {
    const timer = setTimeout(() => setLate(true), MAX_WAIT_MS);
    return () => clearTimeout(timer);
  }, []);
  if (list.kind === "loading" && !isLate) return null;
  return (
    <>
      {list.kind === "failed" && <p class="banner">Problems are not checked: {list.message}</p>}
      {list.kind === "there" && <Problems of={list.value.Problems} />}
      {children}
    </>
  );
}

export function Problems({ of }: { of: readonly Problem[] }) {
  const problems = needsAttention(of);
  const recoveries = useRecoveries().filter(({ Services, Nodes }) =>
    of.some(({ Kind, Subject }) =>
      Kind === "node-down"
        ? Nodes.includes(Subject)
        : Kind === "data-wait" && Services.includes(Subject)
    )
  );
  if (problems.length === 0) return null;
  return (
    <section class={`problems tone-${toneOfProblems(of)}`} aria-label="What needs attention">
      <h2>
        <Icon of={TriangleAlert} />Needs attention
      </h2>
      <ul class="plain">
        {problems.slice(0, MAX_PROBLEMS).map((problem) => (
          <Item key={problem.key} problem={problem} />
        ))}
        {recoveries.length > 0 && (
          <li class="recoveries">
            <p class="problem-head">
              <strong>If the data is lost for good</strong>
            </p>
            {recoveries.map((one) => <WayOut key={one.ID} recovery={one} />)}
          </li>
        )}
      </ul>
      {problems.length > MAX_PROBLEMS && (
        <p class="soft">and {problems.length - MAX_PROBLEMS} more causes</p>
      )}
    </section>
  );
}

/** One line with the problem's actions. Its whole text, its advice and its log unfold beneath. */
function Item({ problem }: { problem: Cause }) {
  const { problems, tasks, actions } = problem;
  const { Title, Sentence, Plain, Cause = Sentence } = problems[0]!;
  const cause = problems.length > 1 ? Cause : Plain ?? Cause;
  const apps = (useProblemList().Apps ?? []).filter(({ Problems: [first] }) =>
    first && problems.some((one) => isNamed(one, first))
  );
  const stricken = apps.filter(hasOutage);
  const [isOpen, setOpen] = useState(false);
  const places = [...new Map(problems.map((one) => [`${one.Page} ${one.Subject}`, one]))];
  const named = isOpen ? MAX_PLACES : PLACES_IN_LINE;
  return (
    <li>
      <div class="problem-line">
        <p class="problem-head">
          {stricken.length > 0 && <b class="wrong">{headlineOf(stricken)}:</b>}
          <strong>{Title}</strong>
          {places.slice(0, named).map(([key, { Page = "#/nodes", Subject }]) => (
            <a class="chip" key={key} href={Page}>{Subject}</a>
          ))}
          {places.length > named && <span>and {places.length - named} more</span>}
          {tasks > 1 && <span class="soft">{tasks} tasks</span>}
        </p>
        <p class="problem-cause soft">{!isOpen && cutAfterWord(inLocalTime(cause), CAUSE_CHARS)}</p>
        <span class="buttons">
          <ActionButtons of={actions} />
          <button type="button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
            {allowedActions(actions).length > 0 ? "Details" : "What helps"}
            <Icon of={isOpen ? ChevronUp : ChevronDown} />
          </button>
        </span>
      </div>
      {apps.map(({ Name, Takeover }) =>
        Takeover && <p key={Name} data-takeover>{Name} {withWholeTimes(Takeover)}.</p>
      )}
      {isOpen && <Details problems={problems} apps={apps} />}
    </li>
  );
}

/** @param apps the apps for which one of `problems` is the gravest */
function Details(
  { problems, apps }: { problems: readonly Problem[]; apps: readonly AppVerdict[] },
) {
  const { Sentence, Cause = Sentence, LogOf, Log = [] } = problems[0]!;
  const steps = apps.flatMap(({ Next }) => stepBeyondList(Next) ?? []).map(stepText);
  const advice = problems.filter(({ Next }) => !stepBeyondList(Next) || steps.length === 0);
  const ways = [...new Set(advice.map(({ WayOut }) => WayOut))].slice(0, MAX_WAYS);
  return (
    <>
      <p class="reason">{inLocalTime(problems.length > 1 ? Cause : Sentence)}</p>
      {ways.map((way) => (
        <p class="soft" key={way}>
          What helps: {way.startsWith("fleet ") ? <code>{way}</code> : inLocalTime(way)}
        </p>
      ))}
      {[...new Set(steps)].slice(0, MAX_WAYS).map((step) => <p class="soft" key={step}>{step}</p>)}
      {LogOf ? <LastLines task={LogOf} /> : <LogLines lines={Log} />}
    </>
  );
}

function WayOut({ recovery }: { recovery: Recovery }) {
  const { ID, App, Steps } = recovery;
  const needs = Steps.find(({ Needs }) => Needs)?.Needs;
  return (
    <p class="problem-way" data-recovery={ID}>
      <span>
        <b>{App}:</b>{" "}
        <span class={Steps.some(givesUp) ? "wrong" : "soft"}>
          {recoveryLoss(recovery)}
          {needs && ` First ${needs}.`}
        </span>
      </span>
      {isOperator() && !needs && (
        <span class="buttons">
          <a class="button" href={recoveryPage(recovery)}>
            {recoveryLabel(recovery)}… <span class="hidden-text">{App}</span>
          </a>
        </span>
      )}
    </p>
  );
}

/** Shows a task's last log lines. Renders nothing if the node no longer has the log. */
function LastLines({ task }: { task: string }) {
  const lines = useLoaded(task, async (signal) => {
    const query = `stdout=1&stderr=1&tail=${LAST_LINES}`;
    const found: string[] = [];
    for await (const some of readLogLines(await get(`/api/tasks/${task}/logs?${query}`, signal))) {
      found.push(...some.map(({ text }) => plain(text)));
    }
    return found.slice(-LAST_LINES);
  });
  return lines.kind === "there" ? <LogLines lines={lines.value} /> : null;
}
