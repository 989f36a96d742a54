/**
 * Makes the engine refuse `docker start`. A stopped container can join a network that does not exist,
 * and its start then fails before its program runs. That outlasts the agent and a reboot, and leaves
 * the container's files, its log and `docker cp` as they are.
 */
import { type EngineApi, engineCall } from "./engine.ts";
import type { Inspection, ListedContainer } from "./inspection.ts";

/** The engine's error quotes this name. */
const BAR = "fleet-forbids-this-start--see-fleet-ps";
/** Nothing else cancels a call, because the engine could complete it after the next one. */
const TIMEOUT_MS = 30_000;

export const isBarred = ({ NetworkSettings }: Inspection | ListedContainer): boolean =>
  !!NetworkSettings?.Networks?.[BAR];

/** A container in the network of another one has no list of networks, and the engine panics at a bar. */
export const takesBar = ({ NetworkSettings }: Inspection): boolean =>
  Object.keys(NetworkSettings.Networks ?? {}).length > 0;

/** Whether the bar has refused a start since the container's last run. */
export const hasRefusedStart = ({ State }: Inspection): boolean => !!State.Error?.includes(BAR);

/** @throws EngineError if the container runs */
export const addBar = (engine: EngineApi, Container: string): Promise<void> =>
  engineCall(engine, "POST", `/networks/${BAR}/connect`, {
    body: { Container, EndpointConfig: {} },
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });

export const liftBar = (engine: EngineApi, Container: string): Promise<void> =>
  engineCall(engine, "POST", `/networks/${BAR}/disconnect`, {
    body: { Container, Force: true },
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
