/** What `fleet status` says about an app, for its card and its page. */
import type { ComponentChildren } from "preact";
import type { ClusterStatus } from "@/src/features/stacks/status/app_status.model.ts";
import { type Note, notesOf } from "@/src/features/stacks/status/notes.model.ts";
import { backupWords } from "@/src/features/stacks/status/words.model.ts";
import type { Action } from "@/src/model/app_verdict.ts";
import { allowedActions, getJson } from "../api.ts";
import type { Status } from "../apps.ts";
import { inLocalTime } from "../format.ts";
import { useLoaded, useRoute } from "../hooks.ts";
import { useProblemList } from "../problems.ts";
import { Dot } from "./basics.tsx";

const EVERY_MS = 5_000;

/**
 * Undefined until the first answer, and after a failure. A new verdict or a closed dialog loads it
 * at once, so that the notes fit the rest of the page.
 */
export function useStatus(): ClusterStatus | undefined {
  const verdicts = useProblemList().Apps?.map(({ State, Problems }) => [State, Problems.length]);
  const load = (signal: AbortSignal) => getJson<ClusterStatus>("/api/fleet/status", signal);
  const loaded = useLoaded(`${useRoute()} ${verdicts}`, load, EVERY_MS);
  return loaded.kind === "there" ? loaded.value : undefined;
}

/** Keeps a line break out of `30 s`. */
export const withWholeTimes = (text: string): string =>
  text.replace(/(\d) (s|min|h)\b/g, "$1\u00a0$2");

/** Rows for `Facts`: the last backup, and the notes by their topics. */
export function statusFacts(
  { app, cluster }: Status,
  isDetailed: boolean,
): Record<string, ComponentChildren> {
  const { tone, text } = backupWords(app.Backup, Date.parse(cluster.At));
  const topics = Map.groupBy(notesOf(app, cluster, isDetailed), ({ topic }) => topic);
  const rows = [...topics].map((
    [topic, notes],
  ) => [topic, notes.map((note) => <NoteLine key={note.text} {...note} />)]);
  return {
    "Last backup": (
      <a href="#/volumes">
        <Dot tone={tone} label={text} />
      </a>
    ),
    ...Object.fromEntries(rows),
  };
}

function NoteLine({ tone, text, actions = [] }: Note) {
  return (
    <span class="note" data-note>
      <Dot tone={tone} label={withWholeTimes(inLocalTime(text))} />
      <ActionButtons of={actions} />
    </span>
  );
}

export function ActionButtons({ of }: { of: readonly Action[] }) {
  return (
    <>
      {allowedActions(of).map(({ Label, Page }) => (
        <a class="button" key={Page} href={Page}>{Label}</a>
      ))}
    </>
  );
}
