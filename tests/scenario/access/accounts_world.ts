import assert from "node:assert/strict";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { Person } from "@/src/model/access/person.ts";
import { type Role, ROLES } from "@/src/model/access/roles.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { personOf } from "@/src/features/accounts/model/user.ts";
import { api } from "../cluster_api.ts";

export interface Answer {
  readonly status: number;
  readonly text: string;
}

/**
 * Creates a cluster that uses the real API routes and control methods. It has one account per role,
 * named after the role. The deployer may change the stacks that match `shop*`.
 */
export async function world(options?: Parameters<typeof api>[0]) {
  const made = api(options);
  const send = async (
    app: (request: Request) => Promise<Response>,
    method: string,
    path: string,
    body?: unknown,
  ): Promise<Answer> => {
    const response = await app(
      new Request(`http://fleet${path}`, {
        method,
        ...(body === undefined ? {} : {
          body: typeof body === "string" ? body : JSON.stringify(body),
          headers: { "content-type": "application/json" },
        }),
      }),
    );
    return { status: response.status, text: await response.text() };
  };
  const root = async (method: string, path: string, body?: unknown) => {
    const answer = await send(made.app, method, path, body);
    assert.ok(answer.status < 300, `${method} ${path}: ${answer.status} ${answer.text}`);
    return JSON.parse(answer.text || "null");
  };
  for (const Role of ROLES) {
    const Stacks = Role === "deployer" ? { Stacks: ["shop*"] } : {};
    await root("POST", "/fleet/users", { Name: Role, Role, ...Stacks });
  }
  /**
   * The account `deployer` sees all apps here, so that tests reach the checks of its rights, which
   * must hold by themselves. `limited_accounts_test.ts` has the accounts as they are.
   */
  const personNamed = (name: string): Person => {
    const person = personOf(made.store.byName("user", name)!);
    const { hideOthers: _, ...unlimited } = person;
    return name === "deployer" ? unlimited : person;
  };
  const as = (name: string, person = personNamed(name)) => {
    const app = made.appOf(name, person);
    return (method: string, path: string, body?: unknown) => send(app, method, path, body);
  };
  const appFor = (name: string) => made.appOf(name, personNamed(name));
  const service = (name: string) => made.store.byName("service", name)!;
  /** Reads a service and sends its changed spec back, as clients do. */
  const update = async (
    role: Role,
    name: string,
    change: (spec: ServiceSpec) => unknown,
    query = "",
  ) => {
    const ask = as(role);
    const { Spec, Version } = JSON.parse((await ask("GET", `/services/${name}`)).text);
    const path = `/services/${name}/update?version=${Version.Index}${query}`;
    return await ask("POST", path, change(Spec) ?? Spec);
  };
  return { ...made, root, as, appFor, service, update };
}

export const withContainer = (spec: ServiceSpec, container: object): ServiceSpec => ({
  ...spec,
  TaskTemplate: {
    ...spec.TaskTemplate,
    ContainerSpec: { ...spec.TaskTemplate?.ContainerSpec, ...container },
  },
});

export const specOf = (name: string, stack: string, container: Record<string, unknown> = {}) => ({
  Name: name,
  Labels: stack === "" ? {} : { [STACK_LABEL]: stack },
  TaskTemplate: { ContainerSpec: { Image: "nginx:1", ...container } },
  Mode: { Replicated: { Replicas: 2 } },
});
