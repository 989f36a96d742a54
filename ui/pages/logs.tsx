import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { TaskRow } from "@/src/api/ui/rows.ts";
import { plain, preciseTime, shortId, taskLabel } from "../format.ts";
import { useParameter, useStore } from "../hooks.ts";
import { type LogLine, mergeLogs, readLogLines } from "../log_frames.ts";
import { isNew, resumeSince } from "../log_resume.ts";
import { CutNote, Empty, Failure, Table } from "../parts/basics.tsx";
import { nodeLabel } from "../parts/task_table.tsx";
import { secondsOf, TimeRange } from "../parts/time_range.tsx";
import { type Following, getStream, keepReading } from "../streams.ts";

/** Maximum number of lines that the page keeps. */
const MAX_LINES = 5_000;
/** Number of lines that are initially requested and drawn. */
const FIRST_LINES = 500;
/** Number of lines of each task that a search reads. */
const SEARCHED_LINES = 50_000;
/** How long the typing must pause before a search reads the log again. */
const TYPING_MS = 400;
/** Number of lines on a service's page. */
const LAST_LINES = 10;
/** Maximum number of tasks that the user can choose from. */
const MAX_TASKS = 200;
/** Maximum number of services in the log of a stack. Each needs a connection. */
const MAX_SERVICES = 32;
/** How long lines are collected before they are drawn together. */
const DRAW_MS = 100;
/** Default length of the time range, used when the user sets only an end time. */
const DAY_MS = 86_400_000;
/** How long older lines may take to arrive after the page has requested them. */
const SETTLE_MS = 1_500;
/** The view auto-scrolls as long as it is within this many pixels of the bottom. */
const AT_END_PX = 24;

interface Held {
  readonly lines: readonly LogLine[];
  readonly dropped: number;
}

interface Source {
  readonly path: string;
  readonly service?: string;
}

/** Numbers the lines of all sources in the order of their arrival. */
let nextKey = 0;

const NOTHING: Held = { lines: [], dropped: 0 };

export function Logs({ kind, id }: { kind: string; id: string }) {
  const store = useStore();
  const services = store.list("service");
  if (id === "") {
    return (
      <>
        <div class="page-head">
          <h1>Logs</h1>
        </div>
        {services.length === 0
          ? (
            <Empty title="No services yet">
              The output of your apps appears here. <a href="#/">Deploy the first one</a>
            </Empty>
          )
          : (
            <Table caption="Logs" head={["Whole app", "One service"]}>
              {[...Map.groupBy(services, ({ stack }) => stack)].map(([stack, own]) => (
                <tr key={stack}>
                  <td>
                    {stack
                      ? <a href={`#/logs/stack/${stack}`}>{stack}</a>
                      : <span class="soft">single services</span>}
                  </td>
                  <td class="reason">
                    <span class="chips">
                      {own.map(({ id, name }) => (
                        <a class="chip" key={id} href={`#/logs/service/${id}`}>{name}</a>
                      ))}
                    </span>
                  </td>
                </tr>
              ))}
            </Table>
          )}
      </>
    );
  }
  if (kind === "stack") {
    const own = services.filter(({ stack }) => stack === id);
    const shown = own.slice(0, MAX_SERVICES);
    return (
      <LogView
        key={`stack ${id}`}
        name={own.length > shown.length ? `the first ${MAX_SERVICES} services of ${id}` : id}
        sources={shown.map((one) => ({ path: `/api/services/${one.id}/logs`, service: one.name }))}
        tasks={shown.flatMap((one) => store.tasksByService.get(one.id) ?? [])}
      />
    );
  }
  const task = store.tables.task.get(id);
  const name = kind === "task"
    ? `${task ? `${taskLabel(task)} ` : ""}${shortId(id)}`
    : store.tables.service.get(id)?.name ?? shortId(id);
  return (
    <LogView
      key={`${kind} ${id}`}
      sources={[{ path: `/api/${kind}s/${id}/logs` }]}
      name={name}
      tasks={kind === "task" ? (task ? [task] : []) : store.tasksByService.get(id) ?? []}
    />
  );
}

function LogView(
  { sources, name, tasks }: { sources: readonly Source[]; name: string; tasks: readonly TaskRow[] },
) {
  const [text, setText] = useParameter("search");
  const [task, setTask] = useParameter("task");
  const [from, setFrom] = useParameter("from");
  const [to, setTo] = useParameter("to");
  const log = useLog(sources, { text, task, from, to });
  const { held, following, frozen, found, drawn } = log;
  const lastKey = (some: readonly LogLine[]) => Math.max(0, ...some.map(({ key }) => key));
  const missed = frozen ? lastKey(held.lines) - lastKey(frozen) : 0;
  return (
    <>
      <div class="page-head">
        <h1>Logs of {name}</h1>
        <div class="buttons">
          <label class="search">
            <span class="hidden-text">Search</span>
            <input
              type="search"
              value={text}
              placeholder="Search"
              onInput={(event) => setText(event.currentTarget.value)}
            />
          </label>
          <button type="button" onClick={() => save(name, found)}>Download</button>
          <button
            type="button"
            aria-pressed={frozen !== undefined}
            onClick={() => frozen ? log.goOn() : log.pause()}
          >
            {frozen ? `To the newest${missed > 0 ? ` (${missed} more)` : ""}` : "Pause"}
          </button>
        </div>
      </div>
      <div class="filters">
        {tasks.length > 1 && <TaskChoice tasks={tasks} value={task} onChange={setTask} />}
        <TimeRange {...{ from, to, setFrom, setTo }} />
      </div>
      {following.kind === "failed" && <Failure message={following.message} />}
      {following.kind === "lost" && <CutNote />}
      <MissingLines tasks={tasks} />
      <div
        class="log"
        ref={log.box}
        role="log"
        aria-label={`Logs of ${name}`}
        aria-live="off"
        tabIndex={0}
        onScroll={log.onScroll}
      >
        {log.hasOlder && (
          <button type="button" class="older" onClick={log.showOlder}>Show older lines</button>
        )}
        {drawn.length === 0 && (
          <p class="soft">
            {text || task
              ? `No line matches so far. A search reads up to ${
                SEARCHED_LINES.toLocaleString("en")
              } lines back.`
              : following.kind === "reading"
              ? "Waiting for lines…"
              : "No lines."}
          </p>
        )}
        {drawn.map((line) => <Line key={line.key} line={line} />)}
      </div>
      <p class="soft" role="status" data-following={frozen ? "paused" : following.kind}>
        {found.length} {found.length === 1 ? "line" : "lines"}
        {found.length > drawn.length ? `, the last ${drawn.length} shown` : ""}
        {held.dropped > 0 ? `, ${held.dropped} older ones dropped` : ""}
        {frozen ? "; paused" : to && following.kind === "over" ? "" : ENDS[following.kind]}
      </p>
    </>
  );
}

function TaskChoice(
  { tasks, value, onChange }: {
    tasks: readonly TaskRow[];
    value: string;
    onChange: (task: string) => void;
  },
) {
  return (
    <label>
      Task
      <select value={value} onChange={(event) => onChange(event.currentTarget.value)}>
        <option value="">all</option>
        {tasks.slice(0, MAX_TASKS).map((each) => (
          <option key={each.id} value={each.id}>
            {taskLabel(each)} on {nodeLabel(each.node)}, {each.state}
          </option>
        ))}
      </select>
    </label>
  );
}

/** Follows the sources, and chooses the lines to draw: the newest, unless the user has paused. */
function useLog(
  sources: readonly Source[],
  { text, task, from, to }: Record<"text" | "task" | "from" | "to", string>,
) {
  const [held, setHeld] = useState<Held>(NOTHING);
  const [following, setFollowing] = useState<Following>({ kind: "reading" });
  /**
   * A snapshot of the lines, taken when the user scrolled back or pressed Pause. Undefined while
   * the view follows new lines.
   */
  const [frozen, setFrozen] = useState<readonly LogLine[]>();
  /** `tail` is the number of lines to request, and `room` the number of lines to draw. */
  const [tail, setTail] = useState(FIRST_LINES);
  const [room, setRoom] = useState(FIRST_LINES);
  const newest = useRef(held);
  newest.current = held;
  const [sought, setSought] = useState(text);
  useEffect(() => {
    const timer = setTimeout(() => setSought(text), TYPING_MS);
    return () => clearTimeout(timer);
  }, [text]);
  useEffect(
    () => followAll(sources, { tail, from, to, text: sought, task }, setHeld, setFollowing),
    [sources.map(({ path }) => path).join(), tail, from, to, sought, task],
  );
  const lines = frozen ?? held.lines;
  const found = useMemo(() => matching(lines, text, task), [lines, text, task]);
  const drawn = found.slice(-room);
  const scroll = useScroll(drawn, frozen);
  const freeze = () => setFrozen((now) => now ?? newest.current.lines);
  const goOn = () => {
    scroll.jumpToEnd();
    setFrozen(undefined);
    setRoom(FIRST_LINES);
  };
  useEffect(() => goOn(), [from, to, sought, task]);
  const onScroll = () => {
    if (!scroll.isFree()) return;
    if (!scroll.isAtEnd()) freeze();
    else if (frozen) goOn();
  };
  const showOlder = () => {
    scroll.hold();
    const isHeld = found.length > room;
    setRoom(isHeld ? room + FIRST_LINES : MAX_LINES);
    if (!isHeld) {
      setTail(MAX_LINES);
      setFrozen(undefined);
    }
    // The scroll position is held while older lines are prepended. Once those lines have had time
    // to arrive, release the position and pause the view.
    setTimeout(() => {
      freeze();
      scroll.release();
    }, isHeld ? DRAW_MS : SETTLE_MS);
  };
  const hasOlder = found.length > room || (tail < MAX_LINES && lines.length >= tail);
  const pause = () => setFrozen(held.lines);
  const { box } = scroll;
  return { held, following, frozen, found, drawn, hasOlder, box, pause, goOn, onScroll, showOlder };
}

function matching(lines: readonly LogLine[], text: string, task: string): readonly LogLine[] {
  const wanted = text.toLowerCase();
  if (wanted === "" && task === "") return lines;
  return lines.filter((line) =>
    (task === "" || line.task === task) && line.text.toLowerCase().includes(wanted)
  );
}

/** Keeps the log's box at its end while it follows, and in its place while older lines arrive. */
function useScroll(drawn: readonly LogLine[], frozen: readonly LogLine[] | undefined) {
  const box = useRef<HTMLDivElement>(null);
  /**
   * Distance from the top of the viewport to the end of the log. Set only while older lines are
   * being prepended, to preserve the scroll position.
   */
  const below = useRef<number | undefined>(undefined);
  /** When true, the next render scrolls to the bottom, regardless of the current position. */
  const jump = useRef(true);
  const isAtEnd = () => {
    const { scrollHeight = 0, scrollTop = 0, clientHeight = 0 } = box.current ?? {};
    return scrollHeight - scrollTop - clientHeight < AT_END_PX;
  };
  // Read the scroll position before drawing, because the scroll event may not have fired yet.
  const wasAtEnd = isAtEnd();
  useLayoutEffect(() => {
    const element = box.current;
    if (!element) return;
    if (below.current !== undefined) element.scrollTop = element.scrollHeight - below.current;
    else if (!frozen && (wasAtEnd || jump.current)) element.scrollTop = element.scrollHeight;
    if (!frozen) jump.current = false;
  }, [drawn, frozen]);
  return {
    box,
    isAtEnd,
    // The last scroll event can arrive after the user has left the page.
    isFree: () => box.current !== null && below.current === undefined,
    jumpToEnd: () => void (jump.current = true),
    hold: () => void (below.current = box.current!.scrollHeight - box.current!.scrollTop),
    release: () => void (below.current = undefined),
  };
}

/** Names the nodes that have logs of these tasks and cannot be asked. */
function MissingLines({ tasks }: { tasks: readonly TaskRow[] }) {
  const store = useStore();
  const nodes = new Set(tasks.filter(({ container }) => container).map(({ node }) => node));
  const absent = [...nodes].filter((id) =>
    store.tables.node.get(id)?.state !== "ready" || store.cluster?.silent.includes(id)
  );
  if (absent.length === 0) return null;
  return (
    <p class="banner" role="status" data-missing-lines>
      The lines from {absent.map(nodeLabel).sort().join(", ")} are missing or incomplete, because
      {absent.length === 1 ? " this machine does" : " these machines do"} not answer.
    </p>
  );
}

/** A service's newest lines, as they come. */
export function LastLines({ service, tasks }: { service: string; tasks: readonly TaskRow[] }) {
  const [{ lines }, setHeld] = useState<Held>(NOTHING);
  const [following, setFollowing] = useState<Following>({ kind: "reading" });
  useEffect(() => {
    const range = { tail: LAST_LINES, from: "", to: "", text: "", task: "" };
    return follow({ path: `/api/services/${service}/logs`, ...range }, setHeld, setFollowing);
  }, [service]);
  const box = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => box.current?.scrollTo(0, box.current.scrollHeight), [lines]);
  return (
    <>
      {following.kind === "failed" && <Failure message={following.message} />}
      <MissingLines tasks={tasks} />
      <div
        class="log short"
        ref={box}
        role="log"
        aria-label="Last lines"
        aria-live="off"
        tabIndex={0}
      >
        {lines.length === 0 && <p class="soft">No lines yet.</p>}
        {lines.slice(-LAST_LINES).map((line) => <Line key={line.key} line={line} />)}
      </div>
    </>
  );
}

const ENDS: Readonly<Record<Following["kind"], string>> = {
  reading: "; following",
  lost: "; not following until the connection is back",
  over: "; the log has ended",
  failed: "",
};

function Line({ line }: { line: LogLine }) {
  const node = line.node ? nodeLabel(line.node) : "";
  return (
    <div class={`log-line ${line.stream}`}>
      {line.time && <time dateTime={line.time} title={line.time}>{preciseTime(line.time)}</time>}
      {line.task && (
        <span class="log-source">
          {line.service} {node} {shortId(line.task).slice(0, 6)}
        </span>
      )}
      <span class="log-text">{plain(line.text)}</span>
    </div>
  );
}

/**
 * Returns the default start time for a range in which the user has set only the end time. The
 * default is one day before the end time, or one day ago if the end time is in the future. Returns
 * undefined if `localTime` is empty.
 */
function dayBefore(localTime: string): string | undefined {
  const ms = Math.min(Date.now(), Date.parse(localTime)) - DAY_MS;
  return Number.isNaN(ms) ? undefined : (ms / 1000).toFixed(3);
}

/** Saves the lines as a text file. */
function save(name: string, lines: readonly LogLine[]): void {
  const text = lines.map(({ time, service, task, node, text }) =>
    [time, service, node && nodeLabel(node), shortId(task), plain(text)].filter(Boolean).join(" ")
  );
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([`${text.join("\n")}\n`], { type: "text/plain" }));
  link.download = `${name.replaceAll(/[^\w.-]+/g, "-")}.log`;
  link.click();
  URL.revokeObjectURL(link.href);
}

interface Range {
  readonly tail: number;
  /** Start and end as local times, in the format of the browser's date field, or empty. */
  readonly from: string;
  readonly to: string;
  /** Only the lines with this text and of this task are kept. Empty for all. */
  readonly text: string;
  readonly task: string;
}

/** The number of lines to request from each task. */
function tailOf({ tail, to, text, task }: Range, hasStart: boolean): number | "all" {
  // A number counts back from now, and not from the end time.
  if (secondsOf(to) !== undefined) return "all";
  if (text || task) return SEARCHED_LINES;
  return hasStart ? MAX_LINES : tail;
}

/** Reads several logs as one, until the returned function is called. The worst state counts. */
function followAll(
  sources: readonly Source[],
  range: Range,
  set: (held: Held) => void,
  setFollowing: (state: Following) => void,
): () => void {
  const parts = sources.map(() => NOTHING);
  const states = sources.map((): Following => ({ kind: "reading" }));
  let timer: ReturnType<typeof setTimeout> | undefined;
  const merge = () => {
    timer = undefined;
    const lines = mergeLogs(parts.map(({ lines }) => lines)).slice(-MAX_LINES);
    const read = parts.reduce((sum, part) => sum + part.dropped + part.lines.length, 0);
    set({ lines, dropped: read - lines.length });
  };
  const stops = sources.map((source, i) =>
    follow({ ...source, ...range }, (held) => {
      parts[i] = held;
      if (sources.length === 1) set(held);
      else timer ??= setTimeout(merge, DRAW_MS);
    }, (state) => {
      states[i] = state;
      const first = (wanted: Following["kind"]) => states.find(({ kind }) => kind === wanted);
      setFollowing(first("failed") ?? first("lost") ?? first("reading") ?? state);
    })
  );
  if (sources.length === 0) setFollowing({ kind: "over" });
  return () => {
    for (const stop of stops) stop();
    clearTimeout(timer);
  };
}

/** Reads the log until the returned function is called. Reconnects if the connection is lost. */
function follow(
  { path, service, ...range }: Source & Range,
  set: (held: Held) => void,
  setFollowing: (state: Following) => void,
): () => void {
  const { from, to, text, task } = range;
  let held = NOTHING;
  let waiting: readonly LogLine[] = [];
  let timer: ReturnType<typeof setTimeout> | undefined;
  const draw = () => {
    clearTimeout(timer);
    timer = undefined;
    const all = [...held.lines, ...waiting];
    waiting = [];
    const over = Math.max(0, all.length - MAX_LINES);
    held = { lines: over > 0 ? all.slice(over) : all, dropped: held.dropped + over };
    set(held);
  };
  const stop = keepReading(async (signal, heard) => {
    draw();
    const since = resumeSince(held.lines) ?? secondsOf(from) ?? dayBefore(to);
    const wanted = isNew(held.lines);
    const until = secondsOf(to);
    const query = "stdout=1&stderr=1&timestamps=1&details=1&" +
      (until === undefined ? "follow=1&" : `until=${until}&`) +
      `tail=${tailOf(range, since !== undefined)}` +
      (since === undefined ? "" : `&since=${since}`);
    const response = await getStream(`${path}?${query}`, signal);
    heard();
    for await (const lines of readLogLines(response)) {
      const fresh = matching(lines, text, task).filter(wanted);
      if (fresh.length === 0) continue;
      // Cap the buffer, because lines can pile up while the tab is in the background.
      waiting = [...waiting, ...fresh.map((line) => ({ ...line, service, key: nextKey++ }))].slice(
        -MAX_LINES,
      );
      timer ??= setTimeout(draw, DRAW_MS);
    }
    draw();
  }, setFollowing);
  return () => {
    stop();
    clearTimeout(timer);
  };
}
