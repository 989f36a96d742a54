import { sizesOfServices } from "@/src/features/volumes/listing/disk_use.model.ts";
import { SquareTerminal } from "lucide";
import type { ServiceRow } from "@/src/api/ui/rows.ts";
import { isOperator, mayDeploy, mayMaintain, send } from "../api.ts";
import { type App, byUrgency, whereabouts } from "../apps.ts";
import { ago, dateTime } from "../format.ts";
import { backTo, showPage } from "../hooks.ts";
import { Badge, Dialog, Empty, Facts, Name, Table, Title } from "../parts/basics.tsx";
import { authorText } from "@/src/features/stacks/overview/author_text.model.ts";
import { currentFile, type StackRow } from "../stack_rows.ts";
import { Repos } from "../repos/repos.tsx";
import { Addresses, AppActions, appFacts, useApps } from "../parts/app_facts.tsx";
import { Problems } from "../parts/attention.tsx";
import { DiskUse, USAGE_HEAD, usageCells, useUsage } from "../parts/usage.tsx";
import { StackData } from "../backups/stack_data.tsx";
import { CloneApp, RemoveClone } from "./clone.tsx";
import { DismissFailover, FailOver } from "./failover.tsx";
import { RecentHistory } from "./history.tsx";
import { NewVersions } from "./new_versions.tsx";
import { StackChange } from "./stack_changes.tsx";
import { ServiceCells } from "./services.tsx";
import { StackEditor } from "./stack_editor.tsx";
import { Deployment } from "./deployment.tsx";
import { ComposeProjects } from "../parts/compose_projects.tsx";
import { SafeUpdates, UpdateBanner, useUpdateStatus } from "../parts/safe_update.tsx";
import { StackJobs } from "../parts/stack_jobs.tsx";
import { Standby } from "../parts/standby.tsx";
import { Icon } from "../parts/icon.tsx";
import { hasTerminal } from "../parts/task_table.tsx";
import { store } from "../store.ts";

/**
 * The page that lists all apps. If the `asked` prop is `new`, the page shows the editor for a new
 * stack instead. Other values of `asked` select a dialog for the Git repository given by the `name`
 * prop.
 */
export function Stacks({ asked, name }: { asked: string; name: string }) {
  const apps = useApps();
  const usage = useUsage();
  if (asked === "new" && mayDeploy()) return <StackEditor key="new" />;

  return (
    <>
      <div class="page-head">
        <h1>Apps</h1>
        {mayDeploy() && <a class="button primary" href="#/stacks/new">Deploy an app…</a>}
      </div>
      {apps.length === 0
        ? (
          <Empty title="No apps yet">
            An app is a compose file with its services, networks and secrets.{" "}
            {mayDeploy() && <a href="#/stacks/new">Paste or upload one</a>}
          </Empty>
        )
        : (
          <Table
            caption="Apps"
            head={["App", "State", "Addresses", "Services", ...USAGE_HEAD, "Deployed", "By"]}
          >
            {byUrgency(apps).map((stack) => {
              const file = currentFile(stack);
              const original = stack.status?.app.Clone?.Of;
              return (
                <tr key={stack.path}>
                  <td>
                    <a href={`#/${stack.path}`}>
                      <Name of={stack.name} />
                    </a>
                    {original && <div class="soft">clone of {original}</div>}
                  </td>
                  <td>
                    <Badge {...stack.state} />
                  </td>
                  <td class="reason">
                    <Addresses of={stack.services} most={2} />
                  </td>
                  <td class="number">{stack.services.length}</td>
                  {usageCells(usage(stack.services))}
                  <td class="number">{file ? `${ago(Date.parse(file.Time))} ago` : ""}</td>
                  <td class="wide">{file && authorText(file)}</td>
                </tr>
              );
            })}
          </Table>
        )}
      <ComposeProjects />
      {asked === "dismiss" && isOperator() && <DismissFailover app={name} />}
      <Repos asked={asked} name={name} />
    </>
  );
}

/**
 * A stack's page. The `asked` prop names the editor or the dialog that is open. The `version` prop
 * selects which version of the compose file the editor loads. If it is empty, the editor loads the
 * newest version. Without the editor, the page shows the record of that version. For a move, the
 * prop has the id of the machine.
 */
export function Stack(
  { name, asked, version }: { name: string; asked: string; version: string },
) {
  const apps = useApps();
  const usage = useUsage();
  const stack = apps.find(({ path }) => path === `stack/${name}`);
  const update = useUpdateStatus(name);
  if (!stack) {
    return (
      <Empty title="No such app">
        It may have been removed. <a href="#/stacks">All apps</a>
      </Empty>
    );
  }
  if (asked === "edit" && mayDeploy(name)) {
    return <StackEditor key={version} stack={name} version={version} />;
  }
  const original = stack.status?.app.Clone?.Of;
  const files = stack.kept?.Versions ?? [];
  const shown = files.find((file) => String(file.Version) === version) ?? files[0];
  const record = shown && <Deployment key={shown.Version} stack={name} file={shown} />;
  const isUrgent = shown === files[0] && shown?.Result && shown.Result !== "converged";
  return (
    <>
      <div class="page-head">
        <Title name={name} state={stack.state} above={["#/stacks", "Apps"]} />
        <div class="buttons">
          <AppActions app={stack} />
          {mayDeploy(name) && (
            <>
              <a class="button primary" href={`#/stack/${name}/edit`}>
                {stack.services.length > 0 ? "Edit…" : "Deploy…"}
              </a>
              {stack.status && !original && (
                <a class="button" href={`#/stack/${name}/clone`}>Clone…</a>
              )}
              <button type="button" onClick={() => showPage(`#/stack/${name}/remove`)}>
                Remove…
              </button>
            </>
          )}
        </div>
      </div>
      <Problems of={stack.problems} />
      {update?.Job && <UpdateBanner job={update.Job} />}
      <StackJobs name={name} asked={asked} />
      <FileBanners stack={stack} />
      {isUrgent && record}
      <section class="card">
        <Facts
          rows={{
            Addresses: <Addresses of={stack.services} />,
            ...appFacts(stack, true),
          }}
        />
      </section>
      {stack.status && !original && <Standby status={stack.status} asked={asked} />}
      <StackServices stack={stack} usage={usage} />
      <RecentHistory app={name} />
      {stack.kept && update && (
        <SafeUpdates
          status={update}
          asked={asked}
          updates={stack.updates}
        />
      )}
      {asked === "versions" && mayDeploy(name) && (
        <NewVersions
          stack={stack}
          updates={stack.updates ?? []}
          onClose={() => backTo(`#/stack/${name}`)}
        />
      )}
      <StackData name={name} volumes={stack.volumes} asked={asked} target={version} />
      {stack.services.length > 0 && (
        <DiskUse
          pick={({ Parts }) => sizesOfServices(Parts, stack.services.map(({ name }) => name))}
        />
      )}
      {!isUrgent && mayDeploy(name) && record}
      <section class="card">
        <h2>Versions</h2>
        {files.length === 0
          ? (
            <p class="soft">
              Another client has deployed this app, so the cluster has no file of it yet. Editing
              starts from what runs.
            </p>
          )
          : <Versions stack={stack} />}
      </section>
      {(asked === "stop" || asked === "start" || asked === "restart") && mayMaintain(name) && (
        <StackChange key={asked} stack={stack} action={asked} />
      )}
      {asked === "failover" && isOperator() && <FailOver app={name} />}
      {asked === "clone" && mayDeploy(name) && (
        <CloneApp
          source={name}
          onClose={() => location.hash.endsWith("/clone") && showPage(`#/stack/${name}`)}
        />
      )}
      {asked === "remove" && mayDeploy(name) &&
        (original ? <RemoveClone name={name} original={original} /> : <Remove stack={stack} />)}
    </>
  );
}

/** Says where the app and its files have drifted apart. */
function FileBanners({ stack }: { stack: App }) {
  const { Differences = [], Edited, Folder, Repo } = stack.kept ?? {};
  return (
    <>
      {Differences.length > 0 && (
        <p class="banner" data-differences>
          <strong>This app differs from its file:</strong>{" "}
          {Differences.join("; ")}. The next deployment undoes that, unless you change the file too.
        </p>
      )}
      {Edited && (
        <p class="banner" data-behind>
          <strong>
            {Repo ? `The repository ${Repo}` : `The files in ${Folder}`} may lack an edit
          </strong>{" "}
          by {Edited.Author}.{" "}
          {Repo ? "Commit it there too." : "fleet up in that folder offers to write it into them."}
        </p>
      )}
    </>
  );
}

function StackServices({ stack, usage }: { stack: App; usage: ReturnType<typeof useUsage> }) {
  return (
    <section class="card">
      <h2>
        Services <span class="soft">{whereabouts(stack)}</span>
      </h2>
      {stack.services.length === 0 ? <p class="soft">This app has no services now.</p> : (
        <Table
          caption={`Services of the app ${stack.name}`}
          head={["Service", "State", "Running", ...USAGE_HEAD, "Image", ""]}
        >
          {stack.services.map((service) => (
            <tr key={service.id}>
              <ServiceCells service={service} />
              {usageCells(usage([service]))}
              <td class="wide">
                <Name of={service.image} />
              </td>
              <td class="actions">
                <TerminalLink service={service} />
              </td>
            </tr>
          ))}
        </Table>
      )}
    </section>
  );
}

/** Leads into the first replica that runs. The service's page offers each one. */
function TerminalLink({ service: { id, name } }: { service: ServiceRow }) {
  const task = store.tasksByService.get(id)?.find(hasTerminal);
  if (!task) return null;
  return (
    <a class="button" href={`#/terminal/${task.id}`} aria-label={`Terminal in ${name}`}>
      <Icon of={SquareTerminal} />Terminal
    </a>
  );
}

function Versions({ stack }: { stack: StackRow }) {
  const { name, kept } = stack;
  const now = currentFile(stack)?.Version;
  return (
    <Table
      caption={`Compose files of ${name}, newest first`}
      head={["Version", "Deployed", "By", "Result", ""]}
    >
      {kept?.Versions.map(({ Version, Time, Result, Undone, WarningCount = 0, ...origin }, i) => (
        <tr key={Version}>
          <td class="number">{Version}{Version === now && " (now)"}</td>
          <td class="number">{dateTime(Date.parse(Time))}</td>
          <td class="wide">{authorText(origin)}</td>
          <td class={Undone || Result === "failed" || Result === "aborted" ? "tone-bad" : ""}>
            {Result && mayDeploy(name)
              ? <a href={`#/stack/${name}/record/${Version}`}>{Undone ? "undone" : Result}</a>
              : Undone
              ? "undone"
              : Result}
            {WarningCount > 0 && ", with warnings"}
          </td>
          <td class="actions">
            {mayDeploy(name) && i > 0 && Result !== "aborted" && !Undone && (
              <a class="button" href={`#/stack/${name}/edit/${Version}`}>Roll back to this…</a>
            )}
          </td>
        </tr>
      ))}
    </Table>
  );
}

function Remove({ stack: { name, services } }: { stack: StackRow }) {
  return (
    <Dialog
      title={`Remove ${name}`}
      confirm="Remove"
      danger
      onClose={() => backTo(`#/stack/${name}`)}
      onConfirm={async () => {
        await send("DELETE", `/api/fleet/stacks/${name}`);
        location.hash = "#/stacks";
      }}
    >
      <p class="plan">
        {services.length === 0
          ? "Its stored compose files are removed. Volumes stay."
          : `${
            services.map((service) => service.name).join(", ")
          } will be stopped and removed, with the app's networks, secrets, configs and stored compose files. Volumes stay.`}
      </p>
    </Dialog>
  );
}
