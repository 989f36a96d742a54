/**
 * Reads the two keys with which a service asks for devices such as GPUs: `gpus` and
 * `deploy.resources.reservations.devices`.
 */
import type { DeviceRequest } from "../../../model/containers/container_settings.ts";
import { isCdiName } from "../../../model/nodes/equipment.ts";
import type { Cursor } from "../yaml/cursor.ts";
import { readFields, strings, text } from "../yaml/keys.ts";
import { readTexts } from "./read_texts.ts";

/** The `count` that asks for every matching device. */
const ALL = -1;

/** Reads `gpus`, whose entries have the capability `gpu` without saying so. */
export function readGpus(at: Cursor): DeviceRequest[] {
  if (!at.isList) at.word("all");
  const requests: DeviceRequest[] = at.isList ? at.items().map(readRequest) : [{ count: ALL }];
  return requests.map((request) => ({
    ...request,
    capabilities: [...new Set([...request.capabilities ?? [], "gpu"])],
  }));
}

/** Reads `deploy.resources.reservations.devices`. */
export function readReservedDevices(at: Cursor): DeviceRequest[] {
  return at.items().map((item) => {
    const request = readRequest(item);
    if (request.driver === "cdi" || request.capabilities?.length) return request;
    return item.fail("needs capabilities, such as [gpu]");
  });
}

function readRequest(at: Cursor): DeviceRequest {
  const request = readFields<DeviceRequest>(at, {
    capabilities: strings,
    count: (value) => value.value === "all" ? ALL : value.integer(ALL),
    device_ids: strings,
    driver: text,
    options: readTexts,
  });
  const { driver, count, device_ids: ids = [] } = request;
  if (count && ids.length > 0) {
    at.fail("count and device_ids exclude each other: leave one of them out");
  }
  if (driver === "cdi" && (ids.length === 0 || !ids.every(isCdiName))) {
    at.fail("the driver cdi needs device_ids such as nvidia.com/gpu=all");
  }
  return ids.length > 0 ? request : { count: ALL, ...request };
}
