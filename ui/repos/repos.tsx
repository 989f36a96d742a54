import { useRef } from "preact/hooks";
import {
  shortCommit,
  stackState,
  waitingStacks,
} from "../../src/features/repos/model/repo_state.ts";
import type { ListedRepo } from "../../src/features/repos/model/repo_state.ts";
import { getJson, isOperator, send } from "../api.ts";
import { backTo, showPage, useLoaded, useStore } from "../hooks.ts";
import { Dialog, Name, Table } from "../parts/basics.tsx";

const PAGE = "#/stacks";
const close = () => backTo(PAGE);

/**
 * The Git repositories that stacks are deployed from. `asked` names the open dialog (`approve` or
 * `sync`), and `name` the repository that it applies to.
 */
export function Repos({ asked, name }: { asked: string; name: string }) {
  const rows = useStore().list("repo");
  const loaded = useLoaded(
    rows.map(({ v }) => v).join(),
    (signal) => getJson<ListedRepo[]>("/api/fleet/repos", signal),
  );
  if (rows.length === 0 || loaded.kind !== "there") return null;
  const chosen = isOperator() ? loaded.value.find(({ Spec }) => Spec.Name === name) : undefined;
  return (
    <section class="after">
      <h2>From Git</h2>
      <Table caption="Git repositories" head={["Repository", "Stacks", ""]}>
        {loaded.value.map((repo) => (
          <tr key={repo.ID}>
            <td>
              <Name of={repo.Spec.Name} />
            </td>
            <td class="wide">
              {repo.Problem && <p class="wrong">{repo.Problem}</p>}
              {repo.Stacks.map((stack) => (
                <p key={stack.Name} class={stack.Problem === undefined ? "" : "tone-bad"}>
                  {stack.Name}: {stackState(repo, stack.Name)}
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
              {isOperator() && waitingStacks(repo).length > 0 && (
                <button
                  type="button"
                  class="primary"
                  onClick={() => showPage(`${PAGE}/approve/${repo.Spec.Name}`)}
                >
                  Approve… <span class="hidden-text">{repo.Spec.Name}</span>
                </button>
              )}
              {isOperator() && (
                <button
                  type="button"
                  onClick={() => showPage(`${PAGE}/sync/${repo.Spec.Name}`)}
                >
                  Deploy again… <span class="hidden-text">{repo.Spec.Name}</span>
                </button>
              )}
            </td>
          </tr>
        ))}
      </Table>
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
      title={`Deploy all stacks of ${repo.Spec.Name} again`}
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
