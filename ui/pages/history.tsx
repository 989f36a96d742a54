import type { HistoryEntry } from "@/src/features/history/model/happening.ts";
import { getJson } from "../api.ts";
import { dateTime, inLocalTime } from "../format.ts";
import { useLoaded, useParameter, useStore } from "../hooks.ts";
import { Empty, Table, WhenLoaded } from "../parts/basics.tsx";
import { secondsOf, TimeRange } from "../parts/time_range.tsx";

const LOOK_EVERY_MS = 3_000;
const MAX_ENTRIES = 500;
const RECENT_ENTRIES = 6;

function useEntries(query: Readonly<Record<string, string | undefined>>) {
  const given = Object.entries(query).filter((pair): pair is [string, string] => !!pair[1]);
  const path = `/api/fleet/history?${new URLSearchParams(given)}`;
  return useLoaded(path, (signal) => getJson<HistoryEntry[]>(path, signal), LOOK_EVERY_MS);
}

export function History() {
  const [app, setApp] = useParameter("app");
  const [search, setSearch] = useParameter("search");
  const [from, setFrom] = useParameter("from");
  const [to, setTo] = useParameter("to");
  const range = { since: secondsOf(from), until: secondsOf(to) };
  const loaded = useEntries({ app, search, ...range, limit: String(MAX_ENTRIES) });
  const apps = new Set([
    ...useStore().list("service").map(({ stack, name }) => stack || name),
    ...(loaded.kind === "there" ? loaded.value.flatMap(({ Apps }) => Apps) : []),
    ...(app ? [app] : []),
  ]);
  return (
    <>
      <div class="page-head">
        <h1>History</h1>
        <label class="search">
          <span class="hidden-text">Search</span>
          <input
            type="search"
            value={search}
            placeholder="Search"
            onInput={(event) => setSearch(event.currentTarget.value)}
          />
        </label>
      </div>
      <div class="filters">
        <label>
          App
          <select value={app} onChange={(event) => setApp(event.currentTarget.value)}>
            <option value="">all</option>
            {[...apps].sort().map((name) => <option key={name} value={name}>{name}</option>)}
          </select>
        </label>
        <TimeRange {...{ from, to, setFrom, setTo }} />
      </div>
      <WhenLoaded of={loaded} rows={8}>
        {(entries) =>
          entries.length === 0
            ? (
              <Empty title={app || search || from || to ? "Nothing found" : "No history yet"}>
                Deployments, crashes, lost machines and backups appear here.
              </Empty>
            )
            : (
              <>
                <Entries entries={entries} withApps />
                {entries.length === MAX_ENTRIES && (
                  <p class="soft">These are the newest {MAX_ENTRIES}. Choose an app or a time.</p>
                )}
              </>
            )}
      </WhenLoaded>
    </>
  );
}

/** The newest entries of a stack or a service. */
export function RecentHistory({ app }: { app: string }) {
  const loaded = useEntries({ app, limit: String(RECENT_ENTRIES) });
  return (
    <section class="card" data-history>
      <div class="page-head">
        <h2>What happened</h2>
        <a class="button" data-shows href={`#/history?app=${encodeURIComponent(app)}`}>
          Whole history
        </a>
      </div>
      <WhenLoaded of={loaded} rows={2}>
        {(entries) =>
          entries.length === 0 ? <p class="soft">Nothing yet.</p> : <Entries entries={entries} />}
      </WhenLoaded>
    </section>
  );
}

function Entries({ entries, withApps }: { entries: readonly HistoryEntry[]; withApps?: true }) {
  return (
    <Table
      caption="What happened, newest first"
      head={["Time", ...(withApps ? ["App"] : []), "What happened"]}
    >
      {entries.map(({ ID, Time, Until, Apps, Sentence, Failed }) => (
        <tr key={ID}>
          <td class="number">{dateTime(Date.parse(Time))}</td>
          {withApps && (
            <td title={Apps.join(", ")}>{Apps.length > 1 ? `${Apps.length} apps` : Apps[0]}</td>
          )}
          <td class={Failed ? "reason tone-bad" : "reason"}>
            {inLocalTime(Sentence, Date.parse(Time))}
            {Until.slice(0, 19) !== Time.slice(0, 19) && (
              <span class="soft">{` (last at ${dateTime(Date.parse(Until))})`}</span>
            )}
            {withApps && Apps.length > 1 && <span class="soft">{` (${Apps.join(", ")})`}</span>}
          </td>
        </tr>
      ))}
    </Table>
  );
}
