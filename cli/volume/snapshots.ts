import { lossNote } from "@/src/features/backups/records/model/losses.ts";
import { isReplica } from "@/src/model/data/volume_backup.ts";
import type { Snapshot } from "@/src/features/backups/records/model/snapshot.ts";
import { addFormatFlags } from "../list_flags.ts";
import { type ListShape, renderList } from "../render/list.ts";
import { ago, bytesText, timeText } from "../render/text.ts";
import { withNotes } from "./backup_gaps.ts";
import { defineVerb } from "../verb.ts";
import { checkedText } from "./repository_check.ts";
import { show } from "../show.ts";

const SHAPE: ListShape = {
  headers: {
    ID: "SNAPSHOT",
    Volume: "VOLUME",
    Time: "TIME",
    Age: "AGE",
    Node: "NODE",
    Slots: "USED BY",
    With: "WITH",
    Size: "SIZE",
    Checked: "CHECKED",
    Note: "NOTE",
  },
  columns: ["ID", "Volume", "Time", "Age", "Node", "Slots", "With", "Checked", "Note"],
  id: "ID",
};

export const verb = defineVerb({
  define: (command) =>
    addFormatFlags(command.argument("[volume]", "Name of a volume (default all)"))
      .examples("fleet volume snapshots", "fleet volume snapshots db_data"),
  async run({ client, env }, [volume], flags) {
    const found = await client.get<Snapshot[]>("/fleet/repository/snapshots", {
      query: volume === undefined ? {} : { volume },
    });
    const rows = found.map((
      { ID, Volume, Node = "", Time, Bytes, Slots = [], With = [], ...rest },
    ) => ({
      ID,
      Volume,
      Time: timeText(Time),
      Age: ago(Time, env.now()),
      Node,
      Slots: Slots.filter(isReplica).join(", "),
      With: With.join(", "),
      Checked: checkedText(rest, env.now()),
      Note: lossNote(rest),
      Size: Bytes === undefined ? "?" : bytesText(Bytes),
    }));
    show(env, renderList(withNotes(SHAPE, rows), rows, flags));
  },
});
