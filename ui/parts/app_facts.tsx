import {
  Archive,
  ArchiveRestore,
  CircleArrowUp,
  CircleStop,
  ExternalLink,
  Play,
  RotateCw,
  ScrollText,
  Truck,
} from "lucide";
import type { ServiceRow } from "@/src/api/ui/rows.ts";
import { findingText } from "@/src/features/stacks/records/model/finding.ts";
import type { ListedVolume } from "@/src/features/volumes/inventory/volume_list.model.ts";
import { getJson, isOperator, mayDeploy, mayMaintain } from "../api.ts";
import {
  type App,
  appAddresses,
  findingsState,
  isLocal,
  listApps,
  withoutScheme,
} from "../apps.ts";
import { useContext } from "preact/hooks";
import { KnownClosedPorts } from "../closed_ports.ts";
import { useFloating } from "../floating.ts";
import { ago } from "../format.ts";
import { useLoaded } from "../hooks.ts";
import { isStuck, jobText, useJobs } from "../jobs.ts";
import { useProblemList } from "../problems.ts";
import { currentFile, useStacks } from "../stack_rows.ts";
import { haveAllFinished, UPKEEP, type Upkeep, whySpared } from "../stack_upkeep.ts";
import { store } from "../store.ts";
import { statusFacts, useStatus } from "./app_status.tsx";
import { Dot } from "./basics.tsx";
import { Icon } from "./icon.tsx";
import { AppUpdates, hasNewImage, hasNewVersion, useUpdates } from "./updates.tsx";

const VOLUMES_EVERY_MS = 5_000;
const ICONS = { start: Play, restart: RotateCw, stop: CircleStop };

/** All apps. Their lists of volumes are empty until those are loaded. */
export function useApps(): App[] {
  // With `brief`, the manager asks no node, so a dead node does not delay the answer.
  const load = (signal: AbortSignal) =>
    getJson<{ Volumes: ListedVolume[] }>("/api/fleet/volumes?brief=1", signal);
  const jobs = useJobs();
  const data = useLoaded(jobs.map(({ ID }) => ID).join(), load, VOLUMES_EVERY_MS);
  const volumes = data.kind === "there" ? data.value.Volumes : [];
  const apps = listApps(store, useStacks(), useProblemList(), volumes, jobs);
  const found = useUpdates();
  const cluster = useStatus();
  const statuses = new Map(
    cluster?.Apps.map((app) => [`${app.Kind}/${app.Name}`, { app, cluster }]),
  );
  return apps.map((app) => ({
    ...app,
    status: statuses.get(`${app.path.split("/")[0]}/${app.name}`),
    updates: app.services.flatMap(({ id }) => found.get(id) ?? []).filter((one) => one.Updates[0]),
  }));
}

/** One line for each job of an app, with its step. */
export function JobLines({ of }: { of: App["jobs"] }) {
  return (
    <>
      {of.map((job) => (
        <p key={job.ID} class={`job tone-${isStuck(job) ? "bad" : "busy"}`} data-job>
          {jobText(job)}
        </p>
      ))}
    </>
  );
}

export function Addresses({ of, most = 12 }: { of: readonly ServiceRow[]; most?: number }) {
  const all = appAddresses(store, of, location.hostname, {
    floating: useFloating(),
    closed: useContext(KnownClosedPorts),
  });
  return (
    <span class="addresses">
      {all.slice(0, most).map((url) => {
        const text = withoutScheme(url);
        return text === url || text.startsWith("*") || isLocal(text)
          ? <span key={url} class="soft">{text}</span>
          : (
            <a key={url} href={url} target="_blank" rel="noreferrer">
              {text}
              <Icon of={ExternalLink} />
            </a>
          );
      })}
      {all.length > most && <span class="soft">and {all.length - most} more</span>}
      {all.length === 0 && <span class="soft">no domain or open port</span>}
    </span>
  );
}

/** The last deployment and the app's status, as rows for `Facts`. */
export function appFacts(app: App, isDetailed: boolean) {
  const { kept, services, path, updates, status } = app;
  const file = kept?.Versions[0];
  const findings = services.length > 0 && kept?.Findings;
  const result = file?.Result && file.Result !== "converged" ? `: ${file.Result}` : "";
  return {
    ...(file
      ? {
        Deployed: (
          <a
            href={`#/${path}/record/${file.Version}`}
            class={/failed|aborted/.test(result) ? "wrong" : ""}
          >
            {`${ago(Date.parse(file.Time))} ago, version ${file.Version}${result}`}
          </a>
        ),
      }
      : { Changed: `${ago(Math.max(...services.map(({ updated }) => updated)))} ago` }),
    ...(findings && {
      Result: (
        <a
          href={`#/${path}/record/${currentFile(app)?.Version}`}
          title={findings.map(findingText).join("\n")}
        >
          <Dot {...findingsState(findings)} />
        </a>
      ),
    }),
    ...(kept?.Differences[0] && { File: <a href={`#/${path}`}>differs from what runs</a> }),
    ...(updates?.[0] && { Updates: <AppUpdates of={updates} /> }),
    ...(status && statusFacts(status, isDetailed)),
  };
}

/** Links to an app's logs, and to the dialogs that apply to it now. */
export function AppActions(
  { app: { name, path, services, volumes, updates, kept }, quiet }: { app: App; quiet?: boolean },
) {
  const look = quiet ? "button quiet" : "button";
  const repeats = haveAllFinished(services.map(({ id }) => store.count(id)));
  const actions = (Object.keys(UPKEEP) as Upkeep[]).filter((action) =>
    services.some((one) =>
      mayMaintain(one.stack) && !whySpared(action, one, store.count(one.id), repeats)
    )
  );
  // The stack's own page has these beside its data.
  const hasData = quiet && path.startsWith("stack/") && volumes.length > 0;
  const ofData = [
    ["backup", "Back up", Archive, mayDeploy(name)],
    ["restore", "Restore", ArchiveRestore, mayDeploy(name)],
    ["move", "Move", Truck, isOperator() && store.list("node").length > 1],
  ] as const;
  return (
    <>
      {services.length > 0 && (
        <a class={look} href={`#/logs/${path}`} aria-label={`Logs of ${name}`}>
          <Icon of={ScrollText} />Logs
        </a>
      )}
      {quiet && kept && (hasNewImage(updates) || hasNewVersion(updates)) && mayDeploy(name) && (
        <a
          class={look}
          href={`#/${path}/${hasNewImage(updates) ? "update" : "versions"}`}
          aria-label={`Update ${name}`}
        >
          <Icon of={CircleArrowUp} />Update…
        </a>
      )}
      {actions.map((action) => (
        <a
          key={action}
          class={look}
          href={`#/${path}/${action}`}
          aria-label={`${UPKEEP[action]} ${name}`}
        >
          <Icon of={ICONS[action]} />
          {UPKEEP[action]}…
        </a>
      ))}
      {ofData.map(([page, label, icon, isAllowed]) =>
        hasData && isAllowed && (
          <a key={page} class={look} href={`#/${path}/${page}`} aria-label={`${label} ${name}`}>
            <Icon of={icon} />
            {label}…
          </a>
        )
      )}
    </>
  );
}
