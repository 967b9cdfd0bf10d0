import { useState } from "preact/hooks";
import { Dialog } from "./components/dialog.tsx";
import { signIn } from "./gateway/sign-in.ts";

/** Signs in with a ZooKeeper identity: a user and password for the `digest` scheme, or a token. */
export function SignInDialog() {
  const [user, setUser] = useState("");
  const [password, setPassword] = useState("");
  const [token, setToken] = useState("");
  const submit = () => signIn(token === "" ? { user, password } : { token });
  return (
    <Dialog title="Sign in" action="Sign in" isReady={user !== "" || token !== ""} onSubmit={submit}>
      <label class="field">
        User
        <input autoComplete="username" value={user} onInput={({ currentTarget }) => setUser(currentTarget.value)} />
      </label>
      <label class="field">
        Password
        <input
          type="password"
          autoComplete="current-password"
          value={password}
          onInput={({ currentTarget }) => setPassword(currentTarget.value)}
        />
      </label>
      <p class="muted">
        Equivalent to <code>addauth digest user:password</code>. ZooKeeper accepts any password; a wrong one shows only
        as denied permissions.
      </p>
      <label class="field">
        Or a token
        <input
          type="password"
          autoComplete="off"
          value={token}
          onInput={({ currentTarget }) => setToken(currentTarget.value.trim())}
        />
      </label>
    </Dialog>
  );
}
