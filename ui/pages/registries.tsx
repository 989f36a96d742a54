import type { RegistryLogin } from "@/src/model/images/registry_login.ts";
import { getJson, send } from "../api.ts";
import { backTo, showPage, useLoaded } from "../hooks.ts";
import { Dialog, Table, WhenLoaded } from "../parts/basics.tsx";
import { Field, useForm } from "../parts/field.tsx";

const PAGE = "#/images";
const API = "/api/fleet/registries";
const close = () => backTo(PAGE);

/** The cluster's registry logins. `asked` names the open dialog: `login` or `logout`. */
export function Registries({ asked, server }: { asked: string; server: string }) {
  const loaded = useLoaded(asked, (signal) => getJson<RegistryLogin[]>(API, signal));
  return (
    <section class="card after">
      <div class="page-head">
        <h2>Registry logins</h2>
        <button type="button" onClick={() => showPage(`${PAGE}/login`)}>Add a login…</button>
      </div>
      <WhenLoaded of={loaded} rows={1}>
        {(logins) =>
          logins.length === 0
            ? <p class="soft">Add a login, and all machines can pull your private images.</p>
            : (
              <Table caption="Registry logins" head={["Registry", "User", ""]}>
                {logins.map(({ Server, Username, Helper }) => (
                  <tr key={Server}>
                    <td>{Server}</td>
                    <td>{Helper ? `from docker-credential-${Helper}` : Username}</td>
                    <td class="actions">
                      <button type="button" onClick={() => showPage(`${PAGE}/logout/${Server}`)}>
                        Remove… <span class="hidden-text">{Server}</span>
                      </button>
                    </td>
                  </tr>
                ))}
              </Table>
            )}
      </WhenLoaded>
      {asked === "login" && <Login />}
      {asked === "logout" && (
        <Dialog
          title={`Remove the login for ${server}`}
          confirm="Remove"
          danger
          onClose={close}
          onConfirm={() => send("DELETE", `${API}/${encodeURIComponent(server)}`)}
        >
          <p class="plan">Running tasks stay. Machines no longer pull images with this login.</p>
        </Dialog>
      )}
    </section>
  );
}

function Login() {
  const [{ Server, Username, Password }, field] = useForm({
    Server: "",
    Username: "",
    Password: "",
  });
  return (
    <Dialog
      title="Add a registry login"
      confirm="Check and save"
      missing={Username && Password ? "" : "Enter a user name and a password."}
      onClose={close}
      onConfirm={() =>
        send("POST", `${API}?check=1`, {
          Server: Server.trim(),
          Username: Username.trim(),
          Password,
        })}
    >
      <Field
        label="Registry (empty for Docker Hub)"
        example="registry.example.com"
        {...field("Server")}
      />
      <Field label="User name" {...field("Username")} />
      <Field label="Password or token" isSecret {...field("Password")} />
      <p class="plan">
        All machines pull with this login. It replaces an earlier one for the registry.
      </p>
    </Dialog>
  );
}
