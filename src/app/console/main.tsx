// SPDX-License-Identifier: Apache-2.0
/** Starts the console, after the sign-in if its address is a link of `azimuth console`. */
import { render } from "preact";
import { apiCall, LINK_FRAGMENT } from "../../base/common/api.ts";
import { errorToRefusal, request } from "./data/client.ts";
import { saveLinkSession } from "./data/link-session.ts";
import { App } from "./shell/app.tsx";

const hasLink = (): boolean => location.hash.startsWith(LINK_FRAGMENT);

/** Returns why the link does not work, or "". */
async function signInByLink(): Promise<string> {
  if (!hasLink()) return "";

  const secret = location.hash.slice(LINK_FRAGMENT.length);
  history.replaceState(null, "", "#/");
  try {
    saveLinkSession((await request(apiCall("signInByLink", { body: { secret } }))).data.secret);
    return "";
  } catch (error) {
    return errorToRefusal(error).message;
  }
}

// A link that is pasted into an open console changes only the fragment.
addEventListener("hashchange", () => hasLink() && location.reload());
void signInByLink().then((linkFailure) =>
  render(<App linkFailure={linkFailure} />, document.getElementById("root")!),
);
