// SPDX-License-Identifier: Apache-2.0
/** Explains how to get a token. The browser's own question for a password has no room for that. */
import { useCaller } from "../data/caller.ts";
import { openDialog } from "./dialog.tsx";

export function SignIn({ asAdmin = false }: { asAdmin?: boolean }) {
  const { server, follows } = useCaller();
  const title = asAdmin ? "Sign in as admin" : "Sign in";
  const content = () => (
    <>
      <p>You need a token. To get one, run this on {follows.join(" or ") || server}:</p>
      <p>
        <code>azimuth token add NAME --role admin</code>
      </p>
      <p>Your browser asks for it next. Give any user name, and the token as the password.</p>
      <div class="buttons">
        <button
          type="button"
          class="primary"
          onClick={() =>
            location.assign(`./sign-in${asAdmin ? "?role=admin" : ""}${location.hash}`)
          }
        >
          Enter the token
        </button>
      </div>
    </>
  );
  return (
    <button type="button" class="link" onClick={() => openDialog({ title, content })}>
      {title}
    </button>
  );
}
