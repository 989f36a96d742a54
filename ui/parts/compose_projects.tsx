import type { ComposeProjects as Listed } from "@/src/features/stacks/takeover/compose_projects.model.ts";
import { getJson, isOperator } from "../api.ts";
import { counted } from "../format.ts";
import { useLoaded } from "../hooks.ts";
import { Command, Name, Table } from "./basics.tsx";

/** Each look asks every node. */
const EVERY_MS = 30_000;

/** The projects that Docker Compose runs. Only administrators may see plain containers. */
function useComposeProjects(): Listed {
  const none = { Projects: [], Silent: [] };
  const loaded = useLoaded<Listed>(
    isOperator(),
    (signal) =>
      isOperator() ? getJson("/api/fleet/compose-projects", signal) : Promise.resolve(none),
    EVERY_MS,
  );
  const { Projects, Silent } = loaded.kind === "there" ? loaded.value : none as Listed;
  return { Projects: Projects.filter(({ Runs }) => Runs), Silent };
}

export function ComposeProjectsLink() {
  const { Projects } = useComposeProjects();
  if (Projects.length === 0) return null;
  return (
    <p class="soft">
      Docker Compose still runs{" "}
      <a href="#/stacks">{counted(Projects.length, "project")} that fleet can take over</a>.
    </p>
  );
}

export function ComposeProjects() {
  const { Projects, Silent } = useComposeProjects();
  if (Projects.length === 0) return null;
  return (
    <section class="card" data-compose-projects>
      <h2>Still under Docker Compose</h2>
      <p class="soft">
        Run a project's command as root on its machine. It shows a plan and asks, and the project
        keeps its data.
        {Silent.length > 0 && ` The projects of ${Silent.join(", ")} are unknown.`}
      </p>
      <Table
        caption="Projects of Docker Compose"
        head={["Project", "Machine", "State", "Take over"]}
      >
        {Projects.map((project) => (
          <tr key={`${project.NodeID} ${project.Name}`}>
            <td>
              <Name of={project.Name} />
            </td>
            <td>
              <a href={`#/node/${project.NodeID}`}>{project.Node}</a>
            </td>
            <td>{project.Status}</td>
            <td class="reason">
              {project.Before}
              <Command text={project.Command} />
            </td>
          </tr>
        ))}
      </Table>
    </section>
  );
}
