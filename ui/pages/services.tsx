import type { ServiceRow } from "@/src/api/ui/rows.ts";
import { mayDeploy } from "../api.ts";
import { useStore } from "../hooks.ts";
import { Badge, Bar, Dot, Empty, Name, Table } from "../parts/basics.tsx";
import { useUpdates } from "../parts/updates.tsx";
import { ago } from "../format.ts";
import { USAGE_HEAD, usageCells, useUsage } from "../parts/usage.tsx";
import { useProblems } from "../problems.ts";
import { jobsOf, useJobs } from "../jobs.ts";
import { serviceState } from "../states.ts";
import { store } from "../store.ts";

const MAX_PORTS = 4;

export function Services() {
  const store = useStore();
  const services = store.list("service");
  const usage = useUsage();
  const updates = useUpdates();
  return (
    <>
      <div class="page-head">
        <h1>Services</h1>
      </div>
      {services.length === 0
        ? (
          <Empty
            title="No services yet"
            action={mayDeploy() && (
              <a class="button primary" href="#/stacks/new">
                Deploy an app…
              </a>
            )}
          >
            A service runs one image. An app brings its services, and <code>fleet run nginx</code>
            {" "}
            starts a single one.
          </Empty>
        )
        : (
          <Table
            caption="Services"
            head={[
              "Service",
              "State",
              "Running",
              ...USAGE_HEAD,
              "Image",
              "Ports",
              "Changed",
            ]}
          >
            {services.map((service) => (
              <tr key={service.id}>
                <ServiceCells service={service} />
                {usageCells(usage([service]))}
                <td class="wide">
                  <Name of={service.image} />
                  {updates.get(service.id)?.Updates[0] && (
                    <>
                      {" "}
                      <a class="chip" href={`#/service/${service.id}`}>newer image</a>
                    </>
                  )}
                </td>
                <td>
                  {service.ports.slice(0, MAX_PORTS).map((port) => <Port key={port} text={port} />)}
                  {service.ports.length > MAX_PORTS &&
                    `and ${service.ports.length - MAX_PORTS} more`}
                </td>
                <td class="number">{ago(service.updated)} ago</td>
              </tr>
            ))}
          </Table>
        )}
    </>
  );
}

function Port({ text }: { text: string }) {
  const parts = text.split(/(?<=:)|(?= on )/);
  return (
    <div class="port">
      {parts.flatMap((part, i) => [<span key={i}>{part}</span>, <wbr key={-1 - i} />])}
    </div>
  );
}

/** The first three cells of a service's row: name, state and running tasks. */
export function ServiceCells({ service }: { service: ServiceRow }) {
  const count = store.count(service.id);
  const state = serviceState(service, count, useProblems(), jobsOf(useJobs(), service.stack));
  return (
    <>
      <td>
        <a href={`#/service/${service.id}`}>
          <Name of={service.name} />
        </a>
      </td>
      <td>
        <Badge {...state} />
      </td>
      <td>
        <Running {...count} tone={state.tone} />
      </td>
    </>
  );
}

export function Running(
  { running, wanted, tone, more = "" }: {
    running: number;
    wanted: number;
    tone: string;
    more?: string;
  },
) {
  return <Bar value={running} of={wanted} label={`${running} of ${wanted}${more}`} tone={tone} />;
}

export function UpdateWord({ state }: { state: string }) {
  const tone = state.endsWith("paused") ? "bad" : state.endsWith("completed") ? "idle" : "busy";
  return <Dot tone={tone} label={state.replaceAll("_", " ")} />;
}
