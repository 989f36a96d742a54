import type { Role } from "../../src/model/roles.ts";
import { get, isOperator, mayDeploy, mayMaintain } from "../api.ts";
import { keyOfPlace, needsAttention } from "../attention.ts";
import type { Problem } from "../attention.ts";
import { inLocalTime, plain } from "../format.ts";
import { useLoaded } from "../hooks.ts";
import { readLogLines } from "../log_frames.ts";
import type { Store } from "../store.ts";

/** Maximum number of problems shown at once. */
const MAX_PROBLEMS = 12;
/** Maximum number of affected objects listed per problem. */
const MAX_PLACES = 12;
/** Maximum number of problems that include a task's last log lines. */
const MAX_LOGS = 4;
const LAST_LINES = 5;
/**
 * Maps each role to a function that returns true if the logged-in user has that role's rights on
 * `stack`.
 */
const MAY: Readonly<Record<Role, (stack: string) => boolean>> = {
  viewer: () => true,
  maintainer: mayMaintain,
  deployer: mayDeploy,
  administrator: isOperator,
};

/** Shows the current problems and how to fix them. Renders nothing if there are no problems. */
export function NeedsAttention({ store }: { store: Store }) {
  const problems = needsAttention({
    cluster: store.cluster,
    nodes: store.list("node"),
    services: store.list("service"),
    volumes: store.list("volume"),
    repos: store.list("repo"),
    certificates: store.list("certificate"),
    tasks: store.tasksByService,
  }, Date.now());
  if (problems.length === 0) return null;
  const withLog = problems.filter(({ logOf }) => logOf !== "").slice(0, MAX_LOGS);
  return (
    <section class="problems" aria-label="What needs attention">
      <h2>Needs attention</h2>
      <ul class="plain">
        {problems.slice(0, MAX_PROBLEMS).map((problem) => (
          <Item key={problem.key} problem={problem} log={withLog.includes(problem)} />
        ))}
      </ul>
      {problems.length > MAX_PROBLEMS && (
        <p class="soft">and {problems.length - MAX_PROBLEMS} more causes</p>
      )}
    </section>
  );
}

function Item({ problem, log }: { problem: Problem; log: boolean }) {
  const { title, sentence, advice, places, tasks, actions, logOf } = problem;
  const usable = actions.filter(({ role, stack = "" }) => MAY[role](stack));
  return (
    <li>
      <p class="problem-head">
        <strong>{title}</strong>
        {places.slice(0, MAX_PLACES).map((place) => (
          <a class="chip" key={keyOfPlace(place)} href={place.page}>{place.name}</a>
        ))}
        {places.length > MAX_PLACES && <span>and {places.length - MAX_PLACES} more</span>}
        {tasks > 1 && <span class="soft">{tasks} tasks</span>}
      </p>
      <p class="reason">{inLocalTime(sentence)}</p>
      {log && <LastLines task={logOf} />}
      <p class="problem-way">
        <span class="soft">{advice}</span>
        {usable.map(({ label, page }) => <a class="button" key={page} href={page}>{label}</a>)}
      </p>
    </li>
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
  if (lines.kind !== "there" || lines.value.length === 0) return null;
  return <pre class="last-lines" aria-label="Its last lines">{lines.value.join("\n")}</pre>;
}
