/** The newer images and versions that the daily check has found. */
import type { ServiceRow } from "@/src/api/ui/rows.ts";
import {
  changeText,
  MAJOR_ADVICE,
  type ServiceUpdates,
  updateText,
} from "@/src/features/updates/newer_images/model/outdated.ts";
import { getJson, mayDeploy } from "../api.ts";
import { showPage, useLoaded, useStore } from "../hooks.ts";
import { useStacks } from "../stack_rows.ts";

const MAX_SERVICES = 4;

/** By the service's id. */
export function useUpdates(): ReadonlyMap<string, ServiceUpdates> {
  const store = useStore();
  const key = [
    ...store.list("tag").map(({ v }) => v),
    ...store.list("service").map((one) => one.spec),
  ];
  const loaded = useLoaded(
    key.join(),
    async (signal) =>
      new Map(
        (await getJson<ServiceUpdates[]>("/api/fleet/outdated", signal)).map((
          one,
        ) => [one.ID, one]),
      ),
  );
  return loaded.kind === "there" ? loaded.value : new Map();
}

/** Whether `fleet stack update` has something to take. */
export const hasNewImage = (updates: readonly ServiceUpdates[] = []): boolean =>
  updates.some(({ Updates }) => Updates.some(({ Command }) => Command));

/** Whether a change of the stack's files has something to take. */
export const hasNewVersion = (updates: readonly ServiceUpdates[] = []): boolean =>
  updates.some(({ Updates }) => Updates.some(({ Change }) => Change));

/** For an app's card. */
export function AppUpdates({ of }: { of: readonly ServiceUpdates[] }) {
  return (
    <>
      {of.slice(0, MAX_SERVICES).map(({ ID, Service, Stack, Updates }) => (
        <div key={ID}>
          <a href={`#/service/${ID}`}>
            {Stack && `${Service.replace(`${Stack}_`, "")}: `}
            {Updates.map(updateText).join("; ")}
          </a>
        </div>
      ))}
      {of.length > MAX_SERVICES && `and ${of.length - MAX_SERVICES} more`}
    </>
  );
}

/** For a service's page: each update, with the way to take it. */
export function NewerImage({ service: { id, stack } }: { service: ServiceRow }) {
  const { Updates = [], Problem } = useUpdates().get(id) ?? {};
  const isKept = useStacks().some(({ name, kept }) => name === stack && kept);
  return (
    <>
      {Updates.map((update) => {
        const { Kind, Image, Step, Change, Undone } = update;
        const page = isKept
          ? `#/stack/${stack}/${Change ? "versions" : "update"}`
          : `#/service/${id}/renew`;
        return (
          <p class="problem-way" key={Image}>
            <span>
              {Kind === "digest" ? "There is a newer " : "There is a newer version, "}
              <code>{Image}</code>
              {update.From !== update.To && `, version ${update.To} instead of ${update.From}`}.
              {Undone && " An update to it was undone."}
              {Change && ` To take it, ${changeText(Change)}.`}
              {Step === "major" && <strong>{` ${MAJOR_ADVICE}`}</strong>}
            </span>
            {(Change ? isKept : Kind === "digest") && mayDeploy(stack) && (
              <button
                type="button"
                onClick={() => showPage(page)}
              >
                Update…
              </button>
            )}
          </p>
        );
      })}
      {Problem && <p class="soft">The check for newer images is incomplete: {Problem}.</p>}
    </>
  );
}
