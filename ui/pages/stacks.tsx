import { mayDeploy, send } from "../api.ts";
import { ago, dateTime } from "../format.ts";
import { backTo, showPage, useStore } from "../hooks.ts";
import { Dialog, Empty, Name, Table } from "../parts/basics.tsx";
import { currentFile, stackRows } from "../stack_rows.ts";
import type { StackRow } from "../stack_rows.ts";
import { Repos } from "../repos/repos.tsx";
import { counts } from "../task_counts.ts";
import { Running } from "./services.tsx";
import { StackEditor } from "./stack_editor.tsx";
import { Deployment } from "./deployment.tsx";

/**
 * The page that lists all stacks. If the `asked` prop is `new`, the page shows the editor for a new
 * stack instead. Other values of `asked` select a dialog for the Git repository given by the `name`
 * prop.
 */
export function Stacks({ asked, name }: { asked: string; name: string }) {
  const store = useStore();
  if (asked === "new" && mayDeploy()) return <StackEditor key="new" />;
  const stacks = stackRows(store);
  return (
    <>
      <div class="page-head">
        <h1>Stacks</h1>
        {mayDeploy() && <a class="button primary" href="#/stacks/new">Deploy a stack…</a>}
      </div>
      {stacks.length === 0
        ? (
          <Empty title="No stacks yet">
            A stack is a compose file with its services, networks and secrets.{" "}
            {mayDeploy() && <a href="#/stacks/new">Paste or upload one</a>}
          </Empty>
        )
        : (
          <Table caption="Stacks" head={["Stack", "Running", "Services", "Deployed", "By"]}>
            {stacks.map((stack) => {
              const file = currentFile(stack);
              return (
                <tr key={stack.name}>
                  <td>
                    <a href={`#/stack/${stack.name}`}>
                      <Name of={stack.name} />
                    </a>
                  </td>
                  <td>
                    <Running {...sum(store, stack)} />
                  </td>
                  <td class="number">{stack.services.length}</td>
                  <td class="number">{file ? `${ago(file.time)} ago` : ""}</td>
                  <td class="wide">{file?.author}</td>
                </tr>
              );
            })}
          </Table>
        )}
      <Repos asked={asked} name={name} />
    </>
  );
}

/** The numbers of running and of desired tasks in a stack. */
function sum(store: ReturnType<typeof useStore>, { services }: StackRow) {
  let [running, wanted] = [0, 0];
  for (const service of services) {
    const count = counts(service, store.tasksByService.get(service.id) ?? []);
    running += count.running;
    wanted += count.wanted;
  }
  return { running, wanted };
}

/**
 * A stack's page. The `asked` prop says which form is open: `edit` or `remove`. The `version` prop
 * selects which version of the compose file the editor loads. If it is empty, the editor loads the
 * newest version. Without the editor, the page shows the record of that version.
 */
export function Stack(
  { name, asked, version }: { name: string; asked: string; version: string },
) {
  const store = useStore();
  const stack = stackRows(store).find((each) => each.name === name);
  if (!stack) {
    return (
      <Empty title="No such stack">
        It may have been removed. <a href="#/stacks">All stacks</a>
      </Empty>
    );
  }
  if (asked === "edit" && mayDeploy(name)) {
    return <StackEditor key={version} stack={name} version={version} />;
  }
  const shown = stack.files.find((file) => String(file.version) === version) ?? stack.files[0];
  return (
    <>
      <div class="page-head">
        <h1>
          <Name of={name} />
        </h1>
        {mayDeploy(name) && (
          <div class="buttons">
            <a class="button primary" href={`#/stack/${name}/edit`}>Edit…</a>
            <button type="button" onClick={() => showPage(`#/stack/${name}/remove`)}>
              Remove…
            </button>
          </div>
        )}
      </div>
      <section class="card">
        <h2>Services</h2>
        <Table caption={`Services of the stack ${name}`} head={["Service", "Running", "Image"]}>
          {stack.services.map((service) => (
            <tr key={service.id}>
              <td>
                <a href={`#/service/${service.id}`}>
                  <Name of={service.name} />
                </a>
              </td>
              <td>
                <Running {...counts(service, store.tasksByService.get(service.id) ?? [])} />
              </td>
              <td class="wide">
                <Name of={service.image} />
              </td>
            </tr>
          ))}
        </Table>
      </section>
      {shown && mayDeploy(name) && <Deployment stack={name} file={shown} />}
      <section class="card">
        <h2>History</h2>
        {stack.files.length === 0
          ? (
            <p class="soft">
              Another client has deployed this stack, so the cluster has no file of it yet. Editing
              starts from what runs.
            </p>
          )
          : <History stack={stack} />}
      </section>
      {asked === "remove" && mayDeploy(name) && <Remove stack={stack} />}
    </>
  );
}

function History({ stack }: { stack: StackRow }) {
  const { name, files } = stack;
  const now = currentFile(stack)?.version;
  return (
    <Table
      caption={`Compose files of ${name}, newest first`}
      head={["Version", "Deployed", "By", "Result", ""]}
    >
      {files.map(({ version, author, time, result, warnings }, i) => (
        <tr key={version}>
          <td class="number">{version}{version === now && " (now)"}</td>
          <td class="number">{dateTime(time)}</td>
          <td class="wide">{author}</td>
          <td class={result === "failed" || result === "aborted" ? "tone-bad" : ""}>
            {result && mayDeploy(name)
              ? <a href={`#/stack/${name}/record/${version}`}>{result}</a>
              : result}
            {warnings > 0 && ", with warnings"}
          </td>
          <td class="actions">
            {mayDeploy(name) && i > 0 && result !== "aborted" && (
              <a href={`#/stack/${name}/edit/${version}`}>Roll back to this…</a>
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
          ? "Its kept files are removed."
          : `${
            services.map((service) => service.name).join(", ")
          } will be stopped and removed, with the stack's networks, secrets, configs and kept files. Volumes stay.`}
      </p>
    </Dialog>
  );
}
