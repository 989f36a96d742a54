import { useRef } from "preact/hooks";
import {
  type ListedRepo,
  shortCommit,
  stackState,
  waitingStacks,
} from "@/src/features/repos/repo_state.model.ts";
import { getJson, isOperator, send } from "../api.ts";
import { backTo, showPage, useLoaded, useStore } from "../hooks.ts";
import { Dialog, Name, Table } from "../parts/basics.tsx";
import { AddRepo, ChangeRepo, PauseRepo, RemoveRepo } from "./repo_changes.tsx";
import { useStacks } from "../stack_rows.ts";

const PAGE = "#/stacks";
const close = () => backTo(PAGE);
const ACTIONS = {
  approve: "Approve",
  sync: "Deploy again",
  pause: "Pause",
  resume: "Resume",
  change: "Change",
  forget: "Remove",
};

function actionsOf(repo: ListedRepo): (keyof typeof ACTIONS)[] {
  if (repo.Spec.Paused) return ["resume", "change", "forget"];
  const approve = waitingStacks(repo).length > 0 ? ["approve" as const] : [];
  return [...approve, "sync", "pause", "change", "forget"];
}

/**
 * The Git repositories that stacks are deployed from. `asked` names the open dialog (`add-repo` or
 * an action), and `name` the repository that it applies to.
 */
export function Repos({ asked, name }: { asked: string; name: string }) {
  const store = useStore();
  const rows = store.list("repo");
  const known = new Set(useStacks().map((stack) => stack.name));
  const loaded = useLoaded(
    rows.map(({ v }) => v).join(),
    (signal) => getJson<ListedRepo[]>("/api/fleet/repos", signal),
  );
  if ((rows.length === 0 && !isOperator()) || loaded.kind !== "there") return null;
  const chosen = isOperator() ? loaded.value.find(({ Spec }) => Spec.Name === name) : undefined;
  return (
    <section class="card after">
      <div class="page-head">
        <h2>From Git</h2>
        {isOperator() && (
          <button type="button" onClick={() => showPage(`${PAGE}/add-repo`)}>
            Add a repository…
          </button>
        )}
      </div>
      {rows.length === 0
        ? <p class="soft">Add a repository with compose files, and fleet deploys each commit.</p>
        : (
          <Table caption="Git repositories" head={["Repository", "Apps", ""]}>
            {loaded.value.map((repo) => (
              <tr key={repo.ID}>
                <td>
                  <Name of={repo.Spec.Name} />
                </td>
                <td class="wide">
                  {repo.Problem && <p class="wrong">{repo.Problem}</p>}
                  {!repo.Problem && repo.Stacks.length === 0 && (
                    <p class="soft">
                      {repo.Spec.Paused ? "paused" : repo.Commit ? "no apps yet" : "is being read"}
                    </p>
                  )}
                  {repo.Stacks.map((stack) => (
                    <p key={stack.Name} class={stack.Problem === undefined ? "" : "tone-bad"}>
                      {known.has(stack.Name)
                        ? <a href={`#/stack/${stack.Name}`}>{stack.Name}</a>
                        : stack.Name}: {stackState(repo, stack.Name)}
                      {repo.Warned?.some(({ Stack }) =>
                        Stack === stack.Name
                      ) && (
                        <>
                          , <a href={`#/stack/${stack.Name}`}>with warnings</a>
                        </>
                      )}
                    </p>
                  ))}
                </td>
                <td class="actions">
                  {isOperator() &&
                    actionsOf(repo).map((action) => (
                      <button
                        key={action}
                        type="button"
                        class={action === "approve" ? "primary" : ""}
                        onClick={() => showPage(`${PAGE}/${action}/${repo.Spec.Name}`)}
                      >
                        {ACTIONS[action]}… <span class="hidden-text">{repo.Spec.Name}</span>
                      </button>
                    ))}
                </td>
              </tr>
            ))}
          </Table>
        )}
      {isOperator() && asked === "add-repo" && <AddRepo onClose={close} />}
      {chosen && asked === "change" && <ChangeRepo repo={chosen} onClose={close} />}
      {chosen && (asked === "pause" || asked === "resume") && (
        <PauseRepo repo={chosen} pauses={asked === "pause"} onClose={close} />
      )}
      {chosen && asked === "forget" && <RemoveRepo repo={chosen} onClose={close} />}
      {chosen && asked === "approve" && <Approve repo={chosen} />}
      {chosen && asked === "sync" && <Sync repo={chosen} />}
    </section>
  );
}

const look = ({ Spec }: ListedRepo, wish: object): Promise<void> =>
  send("POST", `/api/fleet/repos/${Spec.Name}/look`, wish);

function Approve({ repo: now }: { repo: ListedRepo }) {
  // Keep showing the changes that the user is reading, even if a newer commit arrives. fleet then
  // refuses the approval of the older commit.
  const read = useRef(now);
  if (waitingStacks(read.current).length === 0) read.current = now;
  const repo = read.current;
  const waiting = waitingStacks(repo);
  return (
    <Dialog
      title={`Approve ${shortCommit(repo.Commit ?? "")} of ${repo.Spec.Name}`}
      confirm="Deploy"
      missing={waiting.length === 0 ? "Nothing waits." : ""}
      onClose={close}
      onConfirm={() =>
        look(repo, { Approved: repo.Commit, Stacks: waiting.map(({ Name: stack }) => stack) })}
    >
      <pre class="plan">
        {waiting.map(({ Name: stack, Waiting = [] }) => `${stack}\n  ${Waiting.join("\n  ")}`).join("\n")}
      </pre>
    </Dialog>
  );
}

function Sync({ repo }: { repo: ListedRepo }) {
  return (
    <Dialog
      title={`Deploy all apps of ${repo.Spec.Name} again`}
      confirm="Deploy"
      onClose={close}
      onConfirm={() => look(repo, { All: true })}
    >
      <p class="plan">
        This undoes changes that were made by hand, tries again what has failed, and takes newer
        images of the same tag.
      </p>
    </Dialog>
  );
}
