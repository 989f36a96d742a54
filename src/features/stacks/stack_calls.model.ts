/** All calls that nodes answer for the subjects of stacks. */
import { FILE_CALLS } from "./project_files/model/file_calls.ts";
import { ENGINE_IMAGE_CALLS } from "./images/model/engine_image_calls.ts";
import { PLACEMENT_CALLS } from "./placement/placement_calls.model.ts";
import { SHARING_CALLS } from "./networks/local_network.model.ts";
import { TAKEOVER_CALLS } from "./takeover/compose_projects.model.ts";

export const STACK_CALLS = {
  ...FILE_CALLS,
  ...ENGINE_IMAGE_CALLS,
  ...PLACEMENT_CALLS,
  ...SHARING_CALLS,
  ...TAKEOVER_CALLS,
};
