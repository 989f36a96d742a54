import { useEffect, useState } from "preact/hooks";
import { LineSplitter } from "@/src/base/lines.ts";
import { getJson } from "../api.ts";
import { clockTime, dateTime } from "../format.ts";
import { useLoaded, useParameter } from "../hooks.ts";
import { sinceEvent } from "../log_resume.ts";
import { CutNote, Dot, Empty, Failure, Skeleton, Table, WhenLoaded } from "../parts/basics.tsx";
import { nodeLabel } from "../parts/task_table.tsx";
import { type Following, getStream, keepReading } from "../streams.ts";
import { MAX_AUDIT_ENTRIES, type ShownAudit } from "@/src/model/cluster/audit.ts";
import { chunksOf } from "../chunks.ts";

/** A message from the agent's /events. */
interface Message {
  readonly Type: string;
  readonly Action: string;
  readonly Actor: { readonly ID: string; readonly Attributes: Readonly<Record<string, string>> };
  readonly timeNano: number;
}

const MAX_EVENTS = 500;
/** Maximum characters in one event. */
const MAX_LINE = 16 * 1024 * 1024;
/** How far back events are requested. */
const SINCE_MS = 3_600_000;
const DRAW_MS = 150;
/** How long the page waits for past events before it reports an empty list. */
const PAST_MS = 700;

const typeName = (type: string): string => type === "node" ? "machine" : type;

export function Events() {
  const [events, setEvents] = useState<readonly Message[]>([]);
  const [following, setFollowing] = useState<Following>({ kind: "reading" });
  const [type, setType] = useParameter("type");
  const [loading, setLoading] = useState(true);
  useEffect(() => {
    let waiting: Message[] = [];
    let timer: ReturnType<typeof setTimeout> | undefined;
    let past: ReturnType<typeof setTimeout> | undefined;
    let newestNs = (Date.now() - SINCE_MS) * 1e6;
    const draw = () => {
      timer = undefined;
      const fresh = waiting;
      waiting = [];
      setEvents((known) => [...known, ...onlyNew(known, fresh)].slice(-MAX_EVENTS));
      setLoading(false);
    };
    setEvents([]);
    setLoading(true);
    const filters = encodeURIComponent(
      JSON.stringify({ scope: ["swarm"], ...(type ? { type: [type] } : {}) }),
    );
    const stop = keepReading(async (signal, heard) => {
      // After a reconnect, resume at the newest known timestamp, not after it, because missed
      // events can share that timestamp.
      const since = sinceEvent(newestNs);
      const response = await getStream(`/api/events?since=${since}&filters=${filters}`, signal);
      heard();
      past = setTimeout(() => setLoading(false), PAST_MS);
      for await (const line of linesOf(response.body!)) {
        const event = JSON.parse(line) as Message;
        newestNs = Math.max(newestNs, event.timeNano);
        waiting.push(event);
        timer ??= setTimeout(draw, DRAW_MS);
      }
      // Throw to trigger a reconnect. This stream ends only when it is interrupted, for example by
      // an engine restart.
      throw new Error("the stream of events has ended");
    }, setFollowing);
    return () => {
      stop();
      clearTimeout(timer);
      clearTimeout(past);
    };
  }, [type]);
  const error = following.kind === "failed" ? following.message : "";
  return (
    <>
      <div class="page-head">
        <h1>Events</h1>
        <label class="field inline">
          Type
          <select value={type} onChange={(event) => setType(event.currentTarget.value)}>
            <option value="">all</option>
            {["service", "task", "node", "network", "secret", "config"].map((name) => (
              <option key={name} value={name}>{typeName(name)}</option>
            ))}
          </select>
        </label>
      </div>
      {error && <Failure message={error} />}
      {following.kind === "lost" && <CutNote />}
      {loading && !error
        ? <Skeleton rows={8} />
        : events.length === 0
        ? (
          <Empty title="Nothing has happened in the last hour">
            New events appear here by themselves.
          </Empty>
        )
        : (
          <Table caption="Events, newest first" head={["Time", "Type", "What", "Name", "Details"]}>
            {events.toReversed().map((event, i) => (
              <tr key={`${event.timeNano} ${event.Actor.ID} ${events.length - i}`}>
                <td class="number">{clockTime(event.timeNano / 1e6)}</td>
                <td>{typeName(event.Type)}</td>
                <td>{event.Action}</td>
                <td>{event.Actor.Attributes["name"] ?? event.Actor.ID}</td>
                <td class="reason">
                  {Object.entries(event.Actor.Attributes).filter(([key]) =>
                    key !== "name"
                  )
                    .map(([key, value]) => `${key}=${key === "node" ? nodeLabel(value) : value}`)
                    .join(" ")}
                </td>
              </tr>
            ))}
          </Table>
        )}
    </>
  );
}

function onlyNew(known: readonly Message[], fresh: readonly Message[]): readonly Message[] {
  const identity = ({ timeNano, Type, Action, Actor }: Message) =>
    `${timeNano} ${Type} ${Action} ${Actor.ID}`;
  const there = new Set(known.map(identity));
  return fresh.filter((event) => !there.has(identity(event)));
}

async function* linesOf(body: ReadableStream<Uint8Array>): AsyncGenerator<string> {
  const lines = new LineSplitter({
    maxChars: MAX_LINE,
    tooLong: () => new Error("an event is too long"),
  });
  for await (const value of chunksOf(body)) {
    for (const line of lines.take(value)) if (line.trim() !== "") yield line;
  }
}

const AUDIT_PERIOD_MS = 3_000;
const FIRST_ENTRIES = 300;

export function Audit() {
  const [limit, setLimit] = useState(FIRST_ENTRIES);
  const entries = useLoaded(
    limit,
    (signal) => getJson<ShownAudit[]>(`/api/fleet/audit?limit=${limit}`, signal),
    AUDIT_PERIOD_MS,
  );
  return (
    <>
      <div class="page-head">
        <h1>Audit</h1>
      </div>
      <WhenLoaded of={entries} rows={8}>
        {(rows) =>
          rows.length === 0 ? <Empty title="Nobody has changed anything yet" /> : (
            <Table
              caption="Who changed what, newest first"
              head={["Time", "Who", "What", "Object", "Version", "Result"]}
            >
              {rows.map((entry) => (
                <tr key={entry.ID}>
                  <td class="number" title={entry.Time}>{dateTime(Date.parse(entry.Time))}</td>
                  <td>{entry.Actor}</td>
                  <td>
                    {entry.Action} <span class="soft">{entry.Changes}</span>
                  </td>
                  <td>{entry.Object.Name || entry.Object.ID}</td>
                  <td class="number">{entry.From ?? "–"} → {entry.To ?? "–"}</td>
                  <td class="reason">
                    <Dot tone={entry.Result === "done" ? "ok" : "bad"} label={entry.Result} />
                  </td>
                </tr>
              ))}
            </Table>
          )}
      </WhenLoaded>
      <p class="soft">
        The cluster keeps the newest {MAX_AUDIT_ENTRIES} entries.{" "}
        {entries.kind === "there" && entries.value.length === limit && limit < MAX_AUDIT_ENTRIES &&
          (
            <button type="button" onClick={() => setLimit(MAX_AUDIT_ENTRIES)}>
              Show older entries
            </button>
          )}
      </p>
    </>
  );
}
