import { Bell, Boxes, Database, GitBranch, type IconNode, Layers, Plus, Server } from "lucide";
import { backupWords } from "@/src/features/stacks/status/words.model.ts";
import { isOperator, mayDeploy, mayMaintain } from "../api.ts";
import { type App, byUrgency, whereabouts } from "../apps.ts";
import { counted } from "../format.ts";
import { jobsOf, useJobs } from "../jobs.ts";
import { Addresses, AppActions, appFacts, JobLines, useApps } from "../parts/app_facts.tsx";
import { NeedsAttention } from "../parts/attention.tsx";
import { Badge, Dot, Empty, Facts } from "../parts/basics.tsx";
import { Icon } from "../parts/icon.tsx";
import { useProblems } from "../problems.ts";
import { nodeState, serviceState, type State, state, summaryOf, type Tone } from "../states.ts";
import { store } from "../store.ts";
import { ComposeProjectsLink } from "../parts/compose_projects.tsx";

const MAX_APPS = 60;
/** The most services and addresses on an app's card. */
const MAX_SERVICES = 8;
const MAX_ADDRESSES = 3;

/** The first page: what is wrong, and the person's apps, with the failing ones first. */
export function Overview() {
  const apps = useApps();
  const active = byUrgency(apps.filter(({ isResting }) => !isResting));
  const deploy = mayDeploy() && (
    <a class="button primary" href="#/stacks/new">
      <Icon of={Plus} />Deploy an app…
    </a>
  );
  return (
    <>
      <div class="page-head">
        <h1>Overview</h1>
        {apps.length > 0 && deploy}
      </div>
      {apps.length > 0 && <Figures apps={apps} />}
      <NeedsAttention>
        <h2 class="hidden-text">Apps</h2>
        {apps.length === 0 && (
          <Empty title="Nothing runs here yet" action={deploy}>
            {deploy
              ? (
                <>
                  Paste a compose file, or run <code>fleet up</code> in the folder that has one.
                </>
              )
              : "Apps appear here when an administrator or a deployer has deployed them."}
          </Empty>
        )}
        <ComposeProjectsLink />
        {apps.length === 0 && isOperator() && <FirstSteps />}
        <div class="apps">
          {active.slice(0, MAX_APPS).map((app) => <AppCard key={app.path} app={app} />)}
        </div>
        {active.length > MAX_APPS && (
          <p>
            {active.length - MAX_APPS} more are in <a href="#/stacks">Apps</a> and{" "}
            <a href="#/services">Services</a>.
          </p>
        )}
        <RestingApps
          apps={apps.filter(({ isResting }) => isResting)}
          isOpen={active.length === 0}
        />
      </NeedsAttention>
    </>
  );
}

function AppCard({ app }: { app: App }) {
  const { name, path, services, state, problems, jobs } = app;
  return (
    <article class={`card app tone-${state.tone}`} data-app={name}>
      <header>
        <span class="initial" aria-hidden="true">{name[0]}</span>
        <div>
          <h3>
            <a href={`#/${path}`}>{name}</a>
          </h3>
          <Badge {...state} />
          <p class="soft">{counted(services.length, "service")} {whereabouts(app)}</p>
        </div>
      </header>
      <JobLines of={jobs} />
      <Addresses of={services} most={MAX_ADDRESSES} />
      <span class="chips">
        {services.slice(0, MAX_SERVICES).map((service) => {
          const count = store.count(service.id);
          const { tone, label } = serviceState(service, count, problems, jobs);
          return (
            <a
              key={service.id}
              class={`chip dot tone-${tone}`}
              href={`#/service/${service.id}`}
              title={label}
            >
              {service.name.replace(`${name}_`, "")}{" "}
              <span class="soft number">
                {tone === "idle" ? label.toLowerCase() : `${count.running}/${count.wanted}`}
              </span>
            </a>
          );
        })}
        {services.length > MAX_SERVICES && (
          <a class="chip" href={`#/${path}`}>{services.length - MAX_SERVICES} more</a>
        )}
      </span>
      <Facts rows={appFacts(app, false)} />
      <footer>
        <AppActions app={app} quiet />
      </footer>
    </article>
  );
}

/** One line for each app that a person has stopped or taken down, folded away below the cards. */
function RestingApps({ apps, isOpen }: { apps: readonly App[]; isOpen: boolean }) {
  if (apps.length === 0) return null;
  return (
    <details class="resting" open={isOpen} data-resting>
      <summary>{counted(apps.length, "app")} stopped or taken down</summary>
      <div class="card">
        <ul class="plain">
          {apps.map(({ name, path, state, services: [service] }) => {
            const [label, page, isAllowed] = service
              ? ["Start", "start", mayMaintain(service.stack)]
              : ["Deploy", "edit", mayDeploy(name)];
            return (
              <li key={path} data-app={name}>
                <a href={`#/${path}`}>{name}</a>
                <Badge {...state} />
                {isAllowed && (
                  <a class="button" href={`#/${path}/${page}`} aria-label={`${label} ${name}`}>
                    {label}…
                  </a>
                )}
              </li>
            );
          })}
        </ul>
      </div>
    </details>
  );
}

function Figures({ apps }: { apps: readonly App[] }) {
  const [problems, jobs] = [useProblems(), useJobs()];
  const services = store.list("service").map((one) =>
    serviceState(one, store.count(one.id), problems, jobsOf(jobs, one.stack))
  );
  const nodes = store.list("node").map((node) =>
    nodeState(node, store.cluster?.silent.includes(node.id))
  );
  const statuses = apps.flatMap(({ status }) => status ?? []);
  const backups = statuses
    .map(({ app, cluster }) => state(backupWords(app.Backup, Date.parse(cluster.At)).tone, ""))
    .filter(({ tone }) => tone !== "idle");
  return (
    <div class="figures">
      <Figure
        name="Apps"
        page="stacks"
        icon={Layers}
        states={apps.map((app) => app.state)}
        words={["running", "not healthy"]}
      />
      <Figure
        name="Services"
        page="services"
        icon={Boxes}
        states={services}
        words={["running", "not healthy"]}
      />
      <Figure
        name="Machines"
        page="nodes"
        icon={Server}
        states={nodes}
        words={["ready", "not reachable"]}
      />
      <Figure
        name="Apps with data"
        page="volumes"
        icon={Database}
        states={statuses.length > 0 ? backups : undefined}
        words={["backed up", "to back up"]}
      />
    </div>
  );
}

interface FigureProps {
  readonly name: string;
  readonly page: string;
  readonly icon: IconNode;
  /** One for each object; undefined while they are not known. */
  readonly states: readonly State[] | undefined;
  readonly words: readonly [good: string, poor: string];
}

function Figure({ name, page, icon, states, words }: FigureProps) {
  const isThere = (wanted: Tone) => states?.some(({ tone }) => tone === wanted);
  return (
    <a class="card figure" href={`#/${page}`}>
      <span class="soft">
        {name}
        <Icon of={icon} />
      </span>
      <strong>{states?.length ?? "–"}</strong>
      <Dot
        tone={(["bad", "busy", "ok"] as const).find(isThere) ?? "idle"}
        label={states ? summaryOf(states, words) : "not known"}
      />
    </a>
  );
}

const STEPS = [
  [
    GitBranch,
    "Deploy from Git",
    "Each push to your repository updates its apps.",
    "#/stacks/add-repo",
    "Add a repository…",
  ],
  [
    Database,
    "Keep your data safe",
    "Back up volumes to another machine or to S3.",
    "#/volumes?do=set-up",
    "Set up backups…",
  ],
  [
    Server,
    "Grow when you need to",
    "One machine is a whole cluster. More can join at any time.",
    "#/nodes/add",
    "Add a machine…",
  ],
  [
    Bell,
    "Hear when it breaks",
    "Get a message when a machine, an app or a backup fails.",
    "#/notifications/add",
    "Add a channel…",
  ],
] as const;

function FirstSteps() {
  return (
    <div class="steps">
      {STEPS.map(([icon, title, text, page, label]) => (
        <section class="card step" key={page}>
          <Icon of={icon} />
          <h3>{title}</h3>
          <p class="soft">{text}</p>
          <a class="button" href={page}>{label}</a>
        </section>
      ))}
    </div>
  );
}
