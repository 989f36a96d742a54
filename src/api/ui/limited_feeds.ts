/**
 * Gives each limited account a live feed of its own, which knows only what the account sees. So
 * neither the feed's rows nor its positions tell anything about other apps.
 */
import type { Clock } from "../../base/clock.ts";
import { FleetError } from "../../base/errors.ts";
import type { Person } from "../../model/access/person.ts";
import type { Objects, TableName } from "../../model/objects.ts";
import type { Applied, View } from "../../model/view.ts";
import { withMethods } from "../backend_wrappers.ts";
import type { Backend } from "../backend.ts";
import { seenBy } from "../sight/narrowed_view.ts";
import type { LiveFeed } from "./live_feed.ts";

/** Accounts with the same stacks share a feed. */
const MAX_FEEDS = 32;
/** A feed without readers is closed after this time. */
const IDLE_MS = 60_000;
/** Each comparison reads all tables of the feed, so changes are collected for this long. */
const COMPARE_MS = 250;

type Shown = Map<string, { readonly table: TableName; readonly object: Objects[TableName] }>;

export class LimitedFeeds {
  readonly #feeds = new Map<string, { readonly feed: LiveFeed; usedAtMs: number }>();
  readonly #backend: Backend;
  readonly #clock: Clock;
  readonly #tables: readonly TableName[];
  readonly #open: (backend: Backend) => LiveFeed;

  constructor(
    backend: Backend,
    clock: Clock,
    { tables, open }: { tables: readonly TableName[]; open: (backend: Backend) => LiveFeed },
  ) {
    this.#backend = backend;
    this.#clock = clock;
    this.#tables = tables;
    this.#open = open;
  }

  /** @throws FleetError unavailable if too many feeds are open */
  of(person: Person): LiveFeed {
    const key = JSON.stringify(person.stacks);
    const known = this.#feeds.get(key);
    if (known) {
      known.usedAtMs = this.#clock.monotonic();
      return known.feed;
    }
    if (this.#feeds.size >= MAX_FEEDS) {
      throw new FleetError(
        "unavailable",
        `${MAX_FEEDS} limited accounts have pages open: try later`,
      );
    }
    const feed = this.#open(watchedAs(this.#backend, this.#clock, person, this.#tables));
    this.#feeds.set(key, { feed, usedAtMs: this.#clock.monotonic() });
    this.#closeWhenIdle(key);
    return feed;
  }

  close(): void {
    for (const { feed } of this.#feeds.values()) feed.close();
    this.#feeds.clear();
  }

  #closeWhenIdle(key: string): void {
    this.#clock.after(IDLE_MS, () => {
      const entry = this.#feeds.get(key);
      if (!entry) return;
      const isIdle = this.#clock.monotonic() - entry.usedAtMs >= IDLE_MS;
      if (entry.feed.readers > 0 || !isIdle) return this.#closeWhenIdle(key);
      entry.feed.close();
      this.#feeds.delete(key);
    });
  }
}

/**
 * A backend for one watcher, which reads and reports only what the person sees. It compares states,
 * because an object can come into sight without a change of its own, as when a service joins it.
 */
function watchedAs(
  backend: Backend,
  clock: Clock,
  person: Person,
  tables: readonly TableName[],
): Backend {
  let shown: Shown | undefined;
  let report = (_: readonly Applied[]): void => {};
  let isPlanned = false;
  const read: Backend["read"] = (look, signal) =>
    backend.read((whole, nowMs) => {
      const view = seenBy(whole, person);
      const now = objectsIn(view, tables);
      const changes = shown ? changesBetween(shown, now) : [];
      shown = now;
      if (changes.length > 0) report(changes);
      return look(view, nowMs);
    }, signal);
  const planComparison = () => {
    if (isPlanned) return;
    isPlanned = true;
    clock.after(COMPARE_MS, () => {
      isPlanned = false;
      // After a failure, the next change of the store brings another attempt.
      read(() => {}).catch(() => {});
    });
  };
  return withMethods(backend, {
    read,
    watch(listener) {
      report = listener;
      return backend.watch(planComparison);
    },
  });
}

function objectsIn(view: View, tables: readonly TableName[]): Shown {
  const entries = tables.flatMap((table) =>
    [...view.all(table)].map((object) => [`${table} ${object.ID}`, { table, object }] as const)
  );
  return new Map(entries);
}

function changesBetween(before: Shown, now: Shown): Applied[] {
  const removed = [...before].filter(([key]) => !now.has(key))
    .map(([_, entry]) => ({ op: "remove", ...entry }));
  const changed = [...now].flatMap(([key, entry]) => {
    const previous = before.get(key)?.object;
    if (previous?.Version.Index === entry.object.Version.Index) return [];
    return [previous ? { op: "update", ...entry, previous } : { op: "create", ...entry }];
  });
  return [...removed, ...changed] as Applied[];
}
