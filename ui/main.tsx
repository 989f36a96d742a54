import "@xterm/xterm/css/xterm.css";
import "./style.css";
import "./styles/shell.css";
import "./styles/parts.css";
import "./styles/tables.css";
import "./styles/cluster.css";
import "./styles/data.css";
import "./styles/streams.css";
import "./styles/editor.css";
import { CircleUser, LogOut, Menu as Bars } from "lucide";
import { Component, type ComponentChildren, type ComponentType, render } from "preact";
import { useEffect, useState } from "preact/hooks";
import {
  closeSession,
  currentSession,
  getJson,
  hasLink,
  hasSecret,
  isReadOnly,
  onOtherTab,
  openSession,
  type Session,
} from "./api.ts";
import { dropForeignDrafts, noteLogOut } from "./draft_owner.ts";
import { keepLinks, MOVE_AFTER_MS, moveOn, othersKnown } from "./elsewhere.ts";
import { useLoaded, useNow, useRoute, useStore } from "./hooks.ts";
import type { ProblemList } from "@/src/model/problem.ts";
import { clusterState } from "./attention.ts";
import type { ListedJob } from "@/src/features/jobs/listed_job.model.ts";
import { KnownJobs } from "./jobs.ts";
import { KnownClosedPorts, useLoadedClosedPorts } from "./closed_ports.ts";
import { KnownFloating, useLoadedFloating } from "./floating.ts";
import { KnownProblems } from "./problems.ts";
import { Icon } from "./parts/icon.tsx";
import { Menu, pageName, Tabs } from "./parts/menu.tsx";
import { Overview } from "./pages/overview.tsx";
import { Topology } from "./pages/topology.tsx";
import { Badge, Empty, Failure, Skeleton, WhenLoaded } from "./parts/basics.tsx";
import { Finder } from "./parts/finder.tsx";
import { Lazy, preload } from "./parts/lazy.tsx";
import { span } from "./format.ts";
import { KeptStacks, stacksKey } from "./stack_rows.ts";
import type { ListedStack } from "@/src/features/stacks/overview/listed_stack.model.ts";
import { store } from "./store.ts";
import type { Loaded } from "./loading.ts";
import { withCause } from "@/src/base/errors.ts";

/** Time alone begins and ends some problems, so the feed cannot announce them. */
const PROBLEMS_EVERY_MS = 2_000;
/** The feed announces the steps of deployments and updates, but not those of other jobs. */
const JOBS_EVERY_MS = 2_000;
/** These pages would take a stack whose versions are not loaded for one that has none. */
const NEED_STACKS = ["stacks", "stack", "domains"];

/** Maps each subpage to the list that it belongs to. */
const BELONGS: Readonly<Record<string, string>> = {
  service: "services",
  stack: "stacks",
  node: "nodes",
  terminal: "services",
};

/** Loads the code of all pages except the overview and the topology. */
const loadPages = () => import("./pages/all.tsx");
const loadLogIn = () => import("./pages/log_in.tsx");

function Banner() {
  const { link } = useStore();
  const now = useNow();
  if (link.kind === "lost") {
    return (
      <p class="banner bad" role="alert">
        The connection was lost {span(now - link.since)}{" "}
        ago; trying again. This page shows the last known state.
        {othersKnown().length > 0 && " If another manager answers, this page moves there."}
      </p>
    );
  }
  if (link.kind === "refused") return <p class="banner bad" role="alert">{link.message}</p>;
  return null;
}

/**
 * Fails over to another manager's dashboard if the current manager stops responding or cannot serve
 * the dashboard.
 */
function useAnotherManager(kind: string): void {
  useEffect(keepLinks, []);
  useEffect(() => {
    if (kind !== "lost" && kind !== "refused") return;
    const after = kind === "lost" ? "silence" : "refusal";
    const timer = setInterval(() => void moveOn(after), MOVE_AFTER_MS);
    return () => clearInterval(timer);
  }, [kind]);
}

function Shell() {
  const { link, cluster } = useStore();
  const route = useRoute();
  const page = route[0] ?? "";
  const current = BELONGS[page] ?? page;
  const [isMenuOpen, setMenuOpen] = useState(false);
  const isOver = link.kind === "expired";
  const { closed, floating, problems, stacks, jobs } = useSharedData(route, isOver);
  useEffect(() => {
    store.start();
    return () => store.stop();
  }, []);
  useAnotherManager(link.kind);
  usePreloadedPages(link.kind);
  useEffect(() => {
    document.title = [pageName(current), "fleet"].filter(Boolean).join(" – ");
    scrollTo(0, 0);
  }, [page]);
  const running = jobs.kind === "there" ? jobs.value : [];
  const health = clusterState(
    problems,
    link.kind === "live",
    cluster?.quorum ?? false,
    running.length > 0,
  );
  if (isOver) return <LoggedOut message="Your session has ended." />;
  const shell = (
    <div class={link.kind === "lost" || link.kind === "refused" ? "shell stale" : "shell"}>
      <a class="skip" href="#main" onClick={focusMain}>To the content</a>
      <Header
        health={health}
        isMenuOpen={isMenuOpen}
        onMenu={() =>
          setMenuOpen(!isMenuOpen)}
      />
      <Menu current={current} isOpen={isMenuOpen} onChosen={() => setMenuOpen(false)} />
      <main
        id="main"
        tabIndex={-1}
        data-page={page}
        data-leaderless={store.lacksLeader || undefined}
      >
        <Banner />
        <Tabs page={page} />
        {content(route, problems, stacks)}
      </main>
    </div>
  );
  const kept = stacks.kind === "there" ? stacks.value : [];
  return (
    <KeptStacks.Provider value={kept}>
      <KnownJobs.Provider value={running}>
        <KnownFloating.Provider value={floating}>
          <KnownClosedPorts.Provider value={closed}>{shell}</KnownClosedPorts.Provider>
        </KnownFloating.Provider>
      </KnownJobs.Provider>
    </KeptStacks.Provider>
  );
}

/** Loads what several pages show. Nothing is requested once the session is over. */
function useSharedData(route: readonly string[], isOver: boolean) {
  const page = route[0] ?? "";
  const floating = useLoadedFloating(isOver);
  const mayBeClosed = !isOver && store.list("node").some(({ isPublic }) => isPublic);
  const closed = useLoadedClosedPorts(mayBeClosed ? stacksKey(store) : undefined);
  const problems = useLoaded<ProblemList>(
    `${page} ${isOver}`,
    async (signal) =>
      isOver ? { Problems: [], Fine: [] } : await getJson("/api/fleet/problems", signal),
    PROBLEMS_EVERY_MS,
  );
  const stacks = useLoaded<ListedStack[]>(
    `${stacksKey(store)} ${isOver}`,
    async (signal) => isOver ? [] : await getJson("/api/fleet/stacks", signal),
  );
  const jobs = useLoaded<ListedJob[]>(
    `${route} ${stacksKey(store)} ${store.list("job").map(({ v }) => v)} ${isOver}`,
    async (signal) => isOver ? [] : await getJson("/api/fleet/jobs", signal),
    JOBS_EVERY_MS,
  );
  return { closed, floating, problems, stacks, jobs };
}

function usePreloadedPages(kind: typeof store.link.kind): void {
  useEffect(() => {
    if (kind !== "live") return;
    // Preload all pages, so that they open instantly, even if the agent goes down. Preload the
    // log-in form too: an upgrade ends the session, and the upgraded agent no longer serves this
    // version's form.
    preload(loadPages).catch(() => {});
    loadLogIn().catch(() => {});
  }, [kind]);
}

function Header(
  { health, isMenuOpen, onMenu }: {
    health: ReturnType<typeof clusterState>;
    isMenuOpen: boolean;
    onMenu: () => void;
  },
) {
  const { link } = store;
  const session = currentSession();
  return (
    <header class="top">
      <button
        type="button"
        class="quiet fold"
        aria-controls="menu"
        aria-expanded={isMenuOpen}
        onClick={onMenu}
      >
        <Icon of={Bars} />Menu
      </button>
      <p class="health">
        <a href="#/">
          <Badge {...health} />
        </a>
      </p>
      <span class="live" role="status" data-link={link.kind}>
        {link.kind === "live" ? "live" : link.kind === "loading" ? "loading" : "offline"}
      </span>
      {isReadOnly() && (
        <span class="chip read-only" title="This session cannot change anything">
          read-only
        </span>
      )}
      <Finder />
      {session?.person && (
        <a class="button quiet" href="#/account" title={`Your account: ${session.person.role}`}>
          <Icon of={CircleUser} />
          {session.person.name}
        </a>
      )}
      <button type="button" class="quiet" title={session?.user} onClick={() => void logOut()}>
        <Icon of={LogOut} />Log out <span class="hidden-text">({session?.user})</span>
      </button>
    </header>
  );
}

/** The route's page, or what stands in for it until the cluster's state has arrived. */
function content(
  route: readonly string[],
  problems: Loaded<ProblemList>,
  stacks: Loaded<ListedStack[]>,
) {
  const { cluster, link } = store;
  if (cluster === undefined) {
    if (link.kind !== "refused") return <Skeleton rows={8} />;
    return <Empty title="There is nothing to show yet">{link.message}</Empty>;
  }
  return (
    <Guarded key={route.slice(0, BELONGS[route[0] ?? ""] ? 2 : 1).join("/")}>
      <KnownProblems.Provider value={problems}>{pageOf(route, stacks)}</KnownProblems.Provider>
    </Guarded>
  );
}

function pageOf(route: readonly string[], stacks: Loaded<ListedStack[]>) {
  const page = route[0] ?? "";
  if (page === "") return <Overview />;
  if (page === "topology") return <Topology />;
  if (NEED_STACKS.includes(page) && stacks.kind !== "there") {
    return <WhenLoaded of={stacks} rows={8}>{() => null}</WhenLoaded>;
  }
  return <Lazy load={loadPages} route={route} />;
}

function focusMain(event: Event): void {
  event.preventDefault();
  document.getElementById("main")?.focus();
}

async function logOut(): Promise<void> {
  store.stop();
  render(null, root);
  noteLogOut();
  await closeSession().catch(() => {});
  location.assign("/");
  location.reload();
}

/** An error boundary. It shows a page's error, and keeps the rest of the dashboard working. */
class Guarded extends Component<{ children: ComponentChildren }, { error?: Error }> {
  override state: { error?: Error } = {};
  static override getDerivedStateFromError(error: Error) {
    return { error };
  }
  render() {
    const { error } = this.state;
    if (error) return <Failure message={withCause("This page failed", error.message)} />;
    return this.props.children;
  }
}

function LoggedOut({ message }: { message: string }) {
  const [Form, setForm] = useState<ComponentType<{ onDone: () => void }>>();
  useEffect(() => {
    // Ignore a failure: without the form, users can still log in with a link.
    loadLogIn().then((module) => setForm(() => module.default), () => {});
  }, []);
  return (
    <main class="login">
      <h1 class="brand">
        <img src="icon.svg" alt="" width={36} height={36} />fleet
      </h1>
      <p role="alert">{message}</p>
      {Form && <Form onDone={() => void open()} />}
      <p>
        On a manager, run <code>fleet ui</code>{" "}
        and open the link that it prints. It works once, for five minutes.{" "}
        <code>fleet ui --read-only</code> creates a link without permission for changes.
      </p>
    </main>
  );
}

const root = document.getElementById("app")!;
/** The session whose data this page has loaded. */
let firstSession: Session | undefined;

/**
 * Resumes the stored session, or logs in with the credentials in the URL. Then shows the dashboard
 * or the log-in page.
 */
async function open(): Promise<void> {
  try {
    const session = await openSession();
    dropForeignDrafts(session);
    firstSession ??= session;
    if (session && !isFirstSession(session)) {
      render(null, root);
      return location.reload();
    }
    const page = session ? <Shell /> : <LoggedOut message="You are not logged in." />;
    render(page, root);
  } catch (error) {
    render(<LoggedOut message={error instanceof Error ? error.message : String(error)} />, root);
  }
}

/**
 * Any other session needs a reload. Only that drops all that the page knows of the former person's
 * apps, and an upgraded agent no longer serves the scripts that this page loads on demand.
 */
function isFirstSession({ csrf, version }: Session): boolean {
  return csrf === firstSession?.csrf && version === firstSession.version;
}

onOtherTab(() => void open());
// If the page is already open, a log-in link only changes the part after the #, and the browser
// does not load the page again.
addEventListener("hashchange", () => {
  if (hasLink()) void open();
});
if (hasSecret() && !hasLink()) store.loadAhead();
await open();
