import type { RegistryLogin } from "@/src/model/images/registry_login.ts";
import { addFormatFlags } from "../list_flags.ts";
import { type ListShape, renderList } from "../render/list.ts";
import { ago } from "../render/text.ts";
import { defineVerb } from "../verb.ts";
import { show } from "../show.ts";

const SHAPE: ListShape = {
  headers: { Server: "REGISTRY", Login: "LOGIN", CreatedAt: "CREATED" },
  id: "Server",
};

export const verb = defineVerb({
  define: (command) => addFormatFlags(command).examples("fleet registry ls"),
  async run({ client, env }, _args, flags) {
    const logins = await client.get<Omit<RegistryLogin, "Password">[]>("/fleet/registries");
    const rows = logins.map(({ Server, Username, Helper, CreatedAt }) => ({
      Server,
      Login: Helper === undefined ? Username : `docker-credential-${Helper}`,
      CreatedAt: ago(CreatedAt, env.now()),
    }));
    show(env, renderList(SHAPE, rows, flags));
  },
});
