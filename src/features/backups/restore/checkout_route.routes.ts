/** The route of `fleet stack checkout`. Only administrators get all files, with the secrets. */
import { type Route, route } from "@/src/api/routes/route.ts";
import { FleetError } from "@/src/base/errors.ts";
import { NO_NEEDS } from "@/src/core/stack/load/unread_files.ts";
import { checkStackName } from "@/src/core/stack/naming.ts";
import { shownValues } from "@/src/model/access/shown_values.ts";
import { obj, opt, str } from "@/src/model/json.ts";
import { stateOf } from "../save/core/stack_state.ts";

/**
 * `FolderName` is the name of the folder that gets the files, by default the stack's. `Folder` is
 * its absolute path, by which the manager recognizes the project's own folder.
 */
const CheckoutBody = obj({ FolderName: opt(str), Folder: opt(str) });

export const checkoutRoute: Route = route(
  "POST /fleet/stacks/:stack/checkout",
  "Read all files of a project, with its secrets",
  {
    right: "deploy",
    sight: "stack",
    body: [CheckoutBody, "checkout"],
    async serve(c, { backend, reader, body, person }) {
      const stack = c.req.param("stack");
      checkStackName(stack);
      const { signal } = c.req.raw;
      // The code for YAML loads only when it is needed, to save memory.
      const { planCheckout } = await import("./core/checkout.ts");
      const { cloneToCheckOut, planDeployersCheckout } = await import(
        "./core/deployer_checkout.ts"
      );
      const deployer = shownValues({ person }, stack) === "all" ? undefined : person;
      const { value: clone } = await backend.read(
        (view) => deployer && cloneToCheckOut(view, stack, deployer),
        signal,
      );
      const { value: state } = await backend.read((view) => stateOf(view, stack), signal);
      if (!state.Version) {
        throw new FleetError(
          "not-found",
          `the cluster keeps no files of ${stack}: see fleet stack ls, or use fleet stack export`,
        );
      }
      const { readProject } = reader ??
        await import("@/src/core/stack/load/pasted_project.ts");
      const { file, inactive = [] } = await readProject(stack, state.Version, NO_NEEDS);
      const { FolderName: folderName = stack, Folder: folder } = body;
      const request = { stack, state, file, inactive, folderName, folder };
      const { value } = await backend.read(
        (view) => clone ? planDeployersCheckout(view, clone, request) : planCheckout(view, request),
        signal,
      );
      return c.json(value);
    },
  },
);
