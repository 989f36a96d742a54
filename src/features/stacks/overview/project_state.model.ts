/** What a verb of `fleet compose` reads about its project, in one request. */
import type { StackDetails } from "./listed_stack.model.ts";

/** What only a container's engine knows: that it is paused, and what its image adds to the spec. */
export interface EngineFacts {
  /** The program and its arguments. */
  readonly Command: readonly string[];
  readonly IsPaused: boolean;
  readonly Health?: string;
  /** Such as `80/tcp`. */
  readonly ExposedPorts: readonly string[];
}

/** What a client must know before it deploys a stack. */
export interface DeployTarget extends StackDetails {
  /** False if this node's engine has no container of Docker Compose for the project. */
  readonly MayHaveComposeContainers: boolean;
  /** The mounted paths whose content the cluster has, so that a digest can stand for it. */
  readonly StoredPaths: readonly string[];
}

/** `Service` and `Task` are these objects in the form of Docker's API. */
export interface ProjectState<Service, Task> {
  /** Also those of `fleet compose run`. */
  readonly Services: readonly Service[];
  /** The tasks of these services, without their variables. */
  readonly Tasks: readonly Task[];
  /** The names of the tasks' nodes, by id. */
  readonly NodeNames: Readonly<Record<string, string>>;
  /**
   * With `inspect`: the running containers by id. A container is missing if its node does not
   * answer. Only administrators may ask engines.
   */
  readonly Engines?: Readonly<Record<string, EngineFacts>>;
  /** With `target`. */
  readonly Target?: DeployTarget;
}
