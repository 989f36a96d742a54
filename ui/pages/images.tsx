import { useState } from "preact/hooks";
import type { ListedImage } from "@/src/features/images/model/image.ts";
import { getJson, isOperator, send } from "../api.ts";
import { ago, bytes } from "../format.ts";
import { backTo, showPage, useLoaded } from "../hooks.ts";
import { Dialog, Empty, Name, Table, WhenLoaded } from "../parts/basics.tsx";
import { Registries } from "./registries.tsx";

const PAGE = "#/images";

/**
 * The page that lists the images stored in the cluster. The `asked` prop says which dialog is open:
 * `prune` or `remove`. For `remove`, the `id` prop identifies the image.
 */
export function Images({ asked, id }: { asked: string; id: string }) {
  const [changes, setChanges] = useState(0);
  const loaded = useLoaded(
    changes,
    (signal) => getJson<ListedImage[]>("/api/fleet/images", signal),
  );
  const close = () => {
    setChanges((before) => before + 1);
    backTo(PAGE);
  };
  return (
    <>
      <div class="page-head">
        <h1>Images</h1>
        {isOperator() && (
          <button type="button" onClick={() => showPage(`${PAGE}/prune`)}>Clean up…</button>
        )}
      </div>
      <WhenLoaded of={loaded}>
        {(images) => {
          const chosen = images.find(({ ID }) => ID === id);
          return (
            <>
              {images.length === 0
                ? (
                  <Empty title="No images yet">
                    Images that fleet builds for an <a href="#/stacks">app</a>{" "}
                    appear here. Add others with <code>fleet image push</code>.
                  </Empty>
                )
                : <List images={images} />}
              {asked === "prune" && isOperator() && <Prune onClose={close} />}
              {chosen && asked === "remove" && isOperator() && (
                <Remove image={chosen} onClose={close} />
              )}
            </>
          );
        }}
      </WhenLoaded>
      {isOperator() && loaded.kind !== "loading" && <Registries asked={asked} server={id} />}
    </>
  );
}

/** Earlier builds have lost their tag to a newer one, so only the digest tells them apart. */
const nameOf = ({ Name: name, Tags, Digest }: ListedImage) =>
  Tags.length > 0
    ? `${name}:${Tags.join(", ")}`
    : `${name}@${Digest.slice(0, "sha256:".length + 12)}`;

function List({ images }: { images: readonly ListedImage[] }) {
  return (
    <Table caption="Images" head={["Image", "Size", "Machines", "Used by", "Stored", ""]}>
      {images.map((image) => (
        <tr key={image.ID}>
          <td>
            <Name of={nameOf(image)} />
            {image.Tags.length === 0 && <span class="soft">(no tag)</span>}
          </td>
          <td>{bytes(image.Size)}</td>
          <td>{image.Nodes.join(", ")}</td>
          <td>{image.Services.join(", ")}</td>
          <td>{ago(Date.parse(image.CreatedAt))} ago</td>
          <td class="actions">
            {isOperator() && (
              <button
                type="button"
                onClick={() => showPage(`${PAGE}/remove/${image.ID}`)}
              >
                Remove… <span class="hidden-text">{nameOf(image)}</span>
              </button>
            )}
          </td>
        </tr>
      ))}
    </Table>
  );
}

function Remove({ image, onClose }: { image: ListedImage; onClose: () => void }) {
  const users = image.Services.join(", ");
  return (
    <Dialog
      title={`Remove ${nameOf(image)}`}
      confirm="Remove"
      danger
      missing={users === "" ? "" : `${users} needs it.`}
      onClose={onClose}
      onConfirm={() => send("DELETE", `/api/fleet/images/${image.ID}`)}
    >
      {users === "" && (
        <p class="plan">No service uses it. Its {bytes(image.Size)} become free on all machines.</p>
      )}
    </Dialog>
  );
}

function Prune({ onClose }: { onClose: () => void }) {
  const unused = useLoaded(
    "",
    (signal) => getJson<ListedImage[]>("/api/fleet/images?unused=1", signal),
  );
  const hasAny = unused.kind === "there" && unused.value.length > 0;
  const prune = async () =>
    (await send<{ Problems: string[] }>("POST", "/api/fleet/images/prune?all=1")).Problems;
  return (
    <Dialog
      title="Clean up"
      confirm="Remove them"
      danger
      missing={hasAny ? "" : "There is nothing to remove."}
      onClose={onClose}
      onConfirm={prune}
    >
      <WhenLoaded of={unused} rows={1}>
        {(images) => (
          <p class="plan">Images that will go: {images.map(nameOf).join(", ") || "none"}</p>
        )}
      </WhenLoaded>
      <p class="soft">An image stays if a service needs it, or if it was stored minutes ago.</p>
    </Dialog>
  );
}
