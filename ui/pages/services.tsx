import { getJson } from "../api.ts";
import { useLoaded, useStore } from "../hooks.ts";
import { Bar, Dot, Empty, Name, Table } from "../parts/basics.tsx";
import { ago, hueOf } from "../format.ts";
import { counts } from "../task_counts.ts";

/**
 * Whether a port is published in host mode: only on the nodes that run the service's tasks, rather
 * than through the routing mesh.
 */
export function isHostPort(port: string): boolean {
  return port.endsWith("on its node");
}

export function Services() {
  const store = useStore();
  const services = store.list("service");
  const newer = useLoaded("newer", (signal) => getJson<readonly string[]>("/live/newer", signal));
  const hasNewer = new Set(newer.kind === "there" ? newer.value : []);
  return (
    <>
      <div class="page-head">
        <h1>Services</h1>
      </div>
      {services.length === 0
        ? (
          <Empty title="No services yet">
            Create one: fleet run nginx, or docker service create.
          </Empty>
        )
        : (
          <Table
            caption="Services"
            head={["Service", "Running", "Image", "Ports", "Stack", "Update", "Mode", "Changed"]}
          >
            {services.map((service) => {
              const { running, wanted } = counts(
                service,
                store.tasksByService.get(service.id) ?? [],
              );
              return (
                <tr key={service.id}>
                  <td>
                    <a class="named" href={`#/service/${service.id}`}>
                      <span class="swatch" style={{ "--hue": String(hueOf(service.name)) }} />
                      <span>
                        <Name of={service.name} />
                      </span>
                    </a>
                  </td>
                  <td>
                    <Running running={running} wanted={wanted} />
                  </td>
                  <td class="wide">
                    <Name of={service.image} />
                    {hasNewer.has(service.id) && (
                      <>
                        {" "}
                        <a class="chip" href={`#/service/${service.id}`}>newer image</a>
                      </>
                    )}
                  </td>
                  <td>{service.ports.join(", ")}</td>
                  <td>{service.stack}</td>
                  <td>{service.update && <UpdateWord state={service.update} />}</td>
                  <td>{service.mode}</td>
                  <td class="number">{ago(service.updated)}</td>
                </tr>
              );
            })}
          </Table>
        )}
    </>
  );
}

/** The number of running tasks, shown in red if it is 0 but should be higher. */
export function Running(
  { running, wanted, more = "" }: { running: number; wanted: number; more?: string },
) {
  const tone = running >= wanted ? "ok" : running === 0 ? "bad" : "busy";
  return <Bar value={running} of={wanted} label={`${running} of ${wanted}${more}`} tone={tone} />;
}

export function UpdateWord({ state }: { state: string }) {
  const tone = state.endsWith("paused") ? "bad" : state.endsWith("completed") ? "idle" : "busy";
  return <Dot tone={tone} label={state.replaceAll("_", " ")} />;
}
