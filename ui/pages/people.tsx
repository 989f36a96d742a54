import { useState } from "preact/hooks";
import { globMatcher, MAX_PATTERN } from "@/src/base/glob.ts";
import { type Role, ROLES } from "@/src/model/access/roles.ts";
import { isLimited, type ShownUser } from "@/src/features/accounts/model/user.ts";
import { getJson, send } from "../api.ts";
import { changedRights } from "../changed_rights.ts";
import { backTo, showPage, useLoaded } from "../hooks.ts";
import { Dialog, Empty, Name, Table, Warnings, WhenLoaded } from "../parts/basics.tsx";
import { OnlyOnce } from "../parts/new_token.tsx";
import { Check, Field } from "../parts/field.tsx";
import { useStacks } from "../stack_rows.ts";

const PAGE = "#/people";
const PATH = "/api/fleet/users";
const ACTIONS = [
  ["change", "Change…"],
  ["password", "New password…"],
  ["factor", "Reset second factor…"],
  ["tokens", "Tokens…"],
  ["end", "Log out…"],
  ["remove", "Remove…"],
] as const;

const WHAT: Readonly<Record<Role, string>> = {
  viewer: "looks, and changes nothing",
  maintainer: "also restarts, scales and rolls back services",
  deployer: "changes the apps below",
  administrator: "may do everything",
};

/**
 * The page that lists all accounts. The `asked` prop names the dialog to show, and `id` identifies
 * the person that the dialog is about.
 */
export function People({ asked, id }: { asked: string; id: string }) {
  const [changes, setChanges] = useState(0);
  // Reload the accounts whenever a dialog opens or closes, in case an account has changed.
  const loaded = useLoaded(`${changes} ${asked}`, (signal) => getJson<ShownUser[]>(PATH, signal));
  const onClose = () => {
    setChanges((before) => before + 1);
    backTo(PAGE);
  };
  return (
    <>
      <div class="page-head">
        <h1>People</h1>
        <button type="button" onClick={() => showPage(`${PAGE}/add`)}>Add a person…</button>
      </div>
      <WhenLoaded of={loaded}>
        {(users) => {
          const user = users.find(({ ID }) => ID === id);
          return (
            <>
              {users.length === 0
                ? (
                  <Empty title="Nobody has an account yet">
                    People with an account log in by themselves, and may do what their role says.
                  </Empty>
                )
                : <All users={users} />}
              {asked === "add" && <Edit key="add" onClose={onClose} />}
              {asked === "change" && user && (
                <Edit key={rightsOf(user)} user={user} onClose={onClose} />
              )}
              {asked === "password" && user && <Password user={user} onClose={onClose} />}
              {asked === "factor" && user && <ResetFactor user={user} onClose={onClose} />}
              {asked === "tokens" && user && <EndTokens user={user} onClose={onClose} />}
              {asked === "end" && user && <End user={user} onClose={onClose} />}
              {asked === "remove" && user && <Remove user={user} onClose={onClose} />}
            </>
          );
        }}
      </WhenLoaded>
    </>
  );
}

/**
 * Returns the component key for the form that edits a person's rights. If reloading the accounts
 * brings different rights, the key changes, which resets the form.
 */
const rightsOf = ({ ID, Role, Stacks, HideOthers, SignOn, Disabled }: ShownUser) =>
  JSON.stringify([ID, Role, Stacks, HideOthers, SignOn, Disabled]);

function isOffered(action: typeof ACTIONS[number][0], user: ShownUser): boolean {
  if (action === "factor") return user.Factor !== undefined;
  return action !== "tokens" || user.Tokens.length > 0;
}

function All({ users }: { users: readonly ShownUser[] }) {
  return (
    <Table caption="People" head={["Name", "Role", "Apps", "Sessions", "Tokens", ""]}>
      {users.map((user) => (
        <tr key={user.ID}>
          <td>
            <Name of={user.Name} /> {user.Disabled && <span class="soft">disabled</span>}
          </td>
          <td>{user.Role}</td>
          <td>
            {user.Stacks?.join(", ") ?? "all"}{" "}
            {isLimited(user) && <span class="soft">sees no others</span>}
          </td>
          <td class="number">{user.Sessions.length}</td>
          <td class="number">{user.Tokens.length}</td>
          <td class="actions">
            {ACTIONS.filter(([action]) => isOffered(action, user)).map(([action, label]) => (
              <button
                type="button"
                key={action}
                onClick={() => showPage(`${PAGE}/${action}/${user.ID}`)}
              >
                {label} <span class="hidden-text">{user.Name}</span>
              </button>
            ))}
          </td>
        </tr>
      ))}
    </Table>
  );
}

/** Adds a person, or changes a person's rights. */
function Edit({ user, onClose }: { user?: ShownUser; onClose: () => void }) {
  const [name, setName] = useState(user?.Name ?? "");
  const [role, setRole] = useState<Role>(user?.Role ?? "viewer");
  const [stacks, setStacks] = useState(user?.Stacks?.join(" ") ?? "");
  const [signOn, setSignOn] = useState(user?.SignOn ?? "");
  const [disabled, setDisabled] = useState(user?.Disabled ?? false);
  const [password, setPassword] = useState("");
  const hasStacks = role !== "administrator";
  const needsStacks = role === "deployer";
  const patterns = hasStacks ? stacks.split(/[\s,]+/).filter(Boolean) : [];
  if (password !== "") {
    return (
      <OnlyOnce title={`Password of ${name}`} secret={password} onClose={onClose}>
        {`${name} logs in with it, and can change it then.`}
      </OnlyOnce>
    );
  }
  const save = async () => {
    const rights = { Role: role, Stacks: patterns, SignOn: signOn.trim() };
    if (user) {
      const change = changedRights(user, { ...rights, Disabled: disabled });
      await send("POST", `${PATH}/${user.ID}/update`, change);
      return;
    }
    const made = await send<{ Password: string }>("POST", PATH, { Name: name, ...rights });
    setPassword(made.Password);
  };
  return (
    <Dialog
      title={user ? `Change ${user.Name}` : "Add a person"}
      confirm={user ? "Save" : "Add"}
      keepOpen={!user}
      missing={name === ""
        ? "Enter a name."
        : needsStacks && patterns.length === 0
        ? "Name the apps."
        : ""}
      onClose={onClose}
      onConfirm={save}
    >
      {!user && (
        <Field
          label="Name"
          value={name}
          example="ann"
          onChange={(text) => setName(text.trim())}
        />
      )}
      <label class="field">
        Role
        <select value={role} onChange={(event) => setRole(event.currentTarget.value as Role)}>
          {ROLES.map((one) => <option key={one} value={one}>{one}: {WHAT[one]}</option>)}
        </select>
      </label>
      {hasStacks && (
        <>
          <Field
            label={`Apps, with * for any text${needsStacks ? "" : "; leave empty for all apps"}`}
            value={stacks}
            example="shop-* blog"
            onChange={setStacks}
          />
          <AppChoice patterns={patterns} onChange={(chosen) => setStacks(chosen.join(" "))} />
          <p class="soft">The person sees only these apps. Only deployers read their variables.</p>
        </>
      )}
      <Field
        label="Mail address at the single sign-on provider, if there is one"
        value={signOn}
        example="ann@example.com"
        onChange={setSignOn}
      />
      {user && (
        <>
          <Check
            label="Refuse logins, tokens and certificates"
            value={disabled}
            onChange={setDisabled}
          />
          <p class="plan">{user.Name} is logged out, and gets the new rights at the next login.</p>
        </>
      )}
    </Dialog>
  );
}

const fitsAny = (pattern: string, names: readonly string[]): boolean =>
  pattern.length <= MAX_PATTERN && names.some(globMatcher(pattern));

/** Offers the apps that exist, and warns of each pattern that fits none of them. */
function AppChoice(
  { patterns, onChange }: { patterns: readonly string[]; onChange: (chosen: string[]) => void },
) {
  const names = useStacks().map(({ name }) => name);
  const choose = (name: string, isChosen: boolean) =>
    onChange(isChosen ? [...patterns, name] : patterns.filter((other) => other !== name));
  const unknown = patterns.filter((pattern) => !fitsAny(pattern, names));
  return (
    <>
      <div class="chips" role="group" aria-label="Existing apps">
        {names.map((name) => (
          <Check
            key={name}
            label={name}
            value={patterns.includes(name)}
            onChange={(isChosen) => choose(name, isChosen)}
          />
        ))}
      </div>
      <Warnings of={unknown.map((pattern) => `No app is called ${pattern} yet.`)} />
    </>
  );
}

interface UserProps {
  readonly user: ShownUser;
  readonly onClose: () => void;
}

function endOfTokens({ Tokens }: ShownUser): string {
  if (Tokens.length === 0) return "";
  return `These tokens end too: ${Tokens.map(({ Name }) => Name).join(", ")}.`;
}

function Password({ user, onClose }: UserProps) {
  const [password, setPassword] = useState("");
  if (password !== "") {
    return (
      <OnlyOnce title={`Password of ${user.Name}`} secret={password} onClose={onClose}>
        {`${user.Name} logs in with it, and can change it then.`}
      </OnlyOnce>
    );
  }
  return (
    <Dialog
      title={`New password for ${user.Name}`}
      confirm="Show the password"
      keepOpen
      onClose={onClose}
      onConfirm={async () => {
        const made = await send<{ Password: string }>("POST", `${PATH}/${user.ID}/password`, {});
        setPassword(made.Password);
      }}
    >
      <p class="plan">
        The old password ends, and {user.Name} is logged out in every other browser.{" "}
        {endOfTokens(user)}
      </p>
    </Dialog>
  );
}

function ResetFactor({ user, onClose }: UserProps) {
  return (
    <Dialog
      title={`Reset the second factor of ${user.Name}`}
      confirm="Reset"
      danger
      onClose={onClose}
      onConfirm={() => send("DELETE", `${PATH}/${user.ID}/factor`)}
    >
      <p class="plan">
        {user.Name} is logged out, and the password alone logs in again. {endOfTokens(user)}
      </p>
    </Dialog>
  );
}

function EndTokens({ user, onClose }: UserProps) {
  const [chosen, setChosen] = useState<readonly string[]>([]);
  const choose = (id: string, isChosen: boolean) =>
    setChosen(isChosen ? [...chosen, id] : chosen.filter((other) => other !== id));
  const end = async () => {
    for (const id of chosen) await send("DELETE", `${PATH}/${user.ID}/tokens/${id}`);
  };
  return (
    <Dialog
      title={`Tokens of ${user.Name}`}
      confirm="End"
      danger
      missing={chosen.length === 0 ? "Choose the tokens that end." : ""}
      onClose={onClose}
      onConfirm={end}
    >
      {user.Tokens.map(({ ID, Name, UsedOn }) => (
        <Check
          key={ID}
          label={`${Name}, ${UsedOn ? `last used on ${UsedOn}` : "never used"}`}
          value={chosen.includes(ID)}
          onChange={(isChosen) => choose(ID, isChosen)}
        />
      ))}
    </Dialog>
  );
}

function End({ user, onClose }: UserProps) {
  return (
    <Dialog
      title={`Log ${user.Name} out`}
      confirm="Log out"
      missing={user.Sessions.length === 0 ? `${user.Name} is not logged in.` : ""}
      onClose={onClose}
      onConfirm={() => send("DELETE", `${PATH}/${user.ID}/sessions`)}
    >
      <p class="plan">The sessions end on all managers. Tokens of programs stay.</p>
    </Dialog>
  );
}

function Remove({ user, onClose }: UserProps) {
  return (
    <Dialog
      title={`Remove ${user.Name}`}
      confirm="Remove"
      danger
      onClose={onClose}
      onConfirm={() => send("DELETE", `${PATH}/${user.ID}`)}
    >
      <p class="plan">
        The account, its sessions and its tokens end at once, and its client certificate is refused.
      </p>
    </Dialog>
  );
}
