import { FleetError } from "@/src/base/errors.ts";
import { firstLine } from "../read_text.ts";
import { storageKeys } from "./storage_keys.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { addJsonFlag, printJson } from "../json_flag.ts";
import { confirm, mayAsk } from "../confirm.ts";

interface Repository {
  readonly URL?: string;
  readonly Variables?: readonly string[];
}

interface Answer {
  readonly Created?: boolean;
  readonly Password?: string;
  readonly Problems: readonly string[];
}

export const verb = defineVerb({
  define: (command) =>
    addJsonFlag(command).argument(
      "[url]",
      "A folder, sftp:USER@HOST:/FOLDER, s3:https://HOST/BUCKET, rest:…",
    )
      .value("--password-file <path>", "File with the repository's password (default a new one)")
      .list(
        "-e, --env <KEY=VALUE>",
        "Variable with a key of the storage; KEY takes this shell's value",
      )
      .flag("--new-password", "Replace the password, also a lost one, by a new one or the file's")
      .flag("--remove", "Stop using the repository; its backups and its password stay")
      .flag("-y, --yes", "With --new-password: do not ask if it locks other clusters out")
      .addHelpText(
        "after",
        "\nVolumes of all nodes and the cluster's state go to one repository of restic, which is created if there is none.\n" +
          "A folder must be the same on all nodes, such as a mounted NFS share. For SFTP, root on each node needs an SSH key.\n" +
          "Nobody can read the backups without the password: a new one is shown once, keep it outside the cluster.\n" +
          "For disks that take turns at one folder, run this once with each disk.",
      )
      .examples(
        "fleet volume repository /mnt/nas/backup",
        "fleet volume repository --password-file /root/restic.pass sftp:backup@nas:/srv/fleet",
        "fleet volume repository -e AWS_ACCESS_KEY_ID -e AWS_SECRET_ACCESS_KEY s3:https://s3.example.com/backup",
      ),
  async run(
    context,
    [url],
    { passwordFile, env: variables = [], newPassword, remove, format, yes },
  ) {
    const { client, env, print, warn } = context;
    if (newPassword && (remove || url !== undefined || variables.length > 0)) {
      throw new FleetError(
        "invalid",
        "--new-password is for the present repository: give no address, --env or --remove",
      );
    }
    if (remove) return await client.remove("/fleet/repository");
    if (url === undefined && !newPassword) {
      const { URL, Variables = [] } = await client.get<Repository>("/fleet/repository");
      if (URL === undefined) {
        throw new FleetError("not-found", "there is no backup repository: name one");
      }
      if (format === "json") return printJson({ print }, { URL, Variables });
      return print([URL, ...Variables].join(" "));
    }
    const Env = storageKeys(env, variables);
    const password = passwordFile === undefined
      ? undefined
      : await firstLine(env, "--password-file", passwordFile);
    const path = newPassword ? "/fleet/repository/password" : "/fleet/repository";
    const { Created, Password, Problems } = await client.post<Answer>(path, {
      body: {
        ...(newPassword ? await lockOutConsent(context, yes) : { URL: url, Env }),
        ...(password === undefined ? {} : { Password: password }),
      },
    });
    if (format === "json") return printJson({ print }, { Created, Password, Problems });
    if (newPassword) {
      print("Changed the password; keep the old one while fleet doctor says that it works");
    } else print(Created ? "Created the repository" : "Opened the repository");
    if (Password !== undefined) {
      print(
        `${
          newPassword ? "The new" : "Its"
        } password, without which no backup can be read: ${Password}`,
      );
    }
    for (const problem of Problems) warn(`warning: ${problem}`);
  },
});

/** Asks if a new password locks other clusters out. Without this consent, the manager refuses that. */
async function lockOutConsent(
  { client, env }: VerbContext,
  yes = false,
): Promise<{ LockOutOthers?: true }> {
  if (yes) return { LockOutOthers: true };
  if (!mayAsk(env, {})) return {};
  const { Text } = await client.get<{ Text?: string }>("/fleet/repository/locked-out");
  if (Text === undefined) return {};
  await confirm(env, `Warning: ${Text}. Change the password?`, false);
  return { LockOutOthers: true };
}
