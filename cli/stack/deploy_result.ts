/** Says what a deployment has done, in the words of Docker's client. */
import type {
  DeployAnswer,
  ShownPlan,
  ShownService,
} from "@/src/features/stacks/request/request.model.ts";

export const changesNothing = ({ Plan }: DeployAnswer): boolean => Plan.Changes.length === 0;

export function doneLines(answer: DeployAnswer): string[] {
  if (changesNothing(answer)) return [];
  const { Plan, Services } = answer;
  const removed = Plan.Services.filter(({ Step }) => Step === "remove");
  return [
    ...removed.map(({ Name }) => `Removing service ${Name}`),
    ...Plan.Networks.map(({ Name }) => `Creating network ${Name}`),
    ...Plan.Files.flatMap((file) => fileLine(file) ?? []),
    ...Plan.Services.flatMap((service) => serviceLine(service, Services) ?? []),
  ];
}

function fileLine({ Kind, Name, Step }: ShownPlan["Files"][number]): string | undefined {
  if (Step === "create") return `Creating ${Kind} ${Name}`;
  if (Step === "rotate") return `Updating ${Kind} ${Name} (new version)`;
  return undefined;
}

function serviceLine(
  { Name, Step }: ShownService,
  deployed: DeployAnswer["Services"],
): string | undefined {
  if (Step === "create") return `Creating service ${Name}`;
  if (Step === "none") return `Service ${Name} is unchanged`;
  if (Step !== "update") return undefined;
  return `Updating service ${Name} (id: ${deployed.find((service) => service.Name === Name)?.ID})`;
}
