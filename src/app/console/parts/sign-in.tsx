// SPDX-License-Identifier: Apache-2.0
/**
 * The sign-in dialog and page. They offer the identity provider, if one is configured, and explain
 * how to get a token, for which the browser's own password prompt has no room. The user is never
 * sent to the provider without a click, because it may be down.
 */

import { queryText } from "../../../base/common/api.ts";
import { useCaller } from "../data/caller.ts";
import { openDialog } from "./dialog.tsx";

export function SignIn({ asAdmin = false }: { asAdmin?: boolean }) {
  const { server, follows, signInUrl, session } = useCaller();
  const title = asAdmin ? "Sign in as admin" : "Sign in";
  // A user with a session is not offered the provider, which would grant the same role again.
  const providerUrl = session === undefined ? signInUrl : undefined;

  const content = () => (
    <>
      <p>
        {providerUrl ? "Use your account, or a token." : "You need a token."} To get one, run this
        on {follows.join(" or ") || server}:
      </p>
      <p>
        <code>azimuth token add NAME --role admin</code>
      </p>
      <p>Your browser asks for it next. Give any user name, and the token as the password.</p>
      <p>
        Or run <code>azimuth console</code> on {server}, and open its link.
      </p>
      <div class="buttons">
        <button
          type="button"
          class={providerUrl ? undefined : "primary"}
          onClick={() =>
            location.assign(`./sign-in${asAdmin ? "?role=admin" : ""}${location.hash}`)
          }
        >
          Enter the token
        </button>
        {providerUrl && <ProviderButton url={providerUrl} />}
      </div>
    </>
  );

  return (
    <button type="button" class="link" onClick={() => openDialog({ title, content })}>
      {title}
    </button>
  );
}

/** The sign-in page, shown in place of the console while the user is not authenticated. */
export function Entrance({ url, alert }: { url: string | undefined; alert: string }) {
  return (
    <main class="entrance">
      <div class="card">
        <h1>Sign in to Azimuth</h1>
        {alert !== "" && <p role="alert">{alert}</p>}
        {url && (
          <p>Use the account of your organisation. Its provider sends you back to this page.</p>
        )}
        <p class={url && "soft"}>
          {url ? "Or run" : "Run"} <code>azimuth console</code> on the server, and open the link
          that it prints.
        </p>
        <p class="soft">A token also works. Give any user name, and the token as the password.</p>
        <div class="buttons">
          <button type="button" onClick={() => location.assign(`./sign-in${location.hash}`)}>
            Use a token
          </button>
          {url && <ProviderButton url={url} />}
        </div>
      </div>
    </main>
  );
}

function ProviderButton({ url }: { url: string }) {
  const goToProvider = () => location.assign(url + queryText({ view: location.hash }));
  return (
    <button type="button" class="primary" onClick={goToProvider}>
      Sign in with your account
    </button>
  );
}
