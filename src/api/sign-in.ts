// SPDX-License-Identifier: Apache-2.0
/**
 * Makes a browser ask for a token. On a loopback address no other request does, since it is served
 * without one. The browser then sends the token with all requests to this folder (RFC 7617 §2.2).
 */
import { includesRole, roles } from "../control/roles.ts";
import { type Reply, textReply } from "../http/problem.ts";
import type { Caller } from "./access.ts";

export const SIGN_IN_PATH = "/sign-in";

/** `wanted`: the query parameter `role`. The browser asks until the token has it, or the person gives up. */
export function signInReply(caller: Caller, wanted: unknown, hasTokens: boolean): Reply {
  const role = roles.find((one) => one === wanted) ?? "read";
  if (caller.name !== "" && includesRole(caller.role, role)) {
    // The browser keeps the fragment, which is the view.
    return { ...textReply("", 303), headers: { location: "./" } };
  }
  if (!hasTokens) {
    const advice = `Add one with the role ${role === "read" ? "that you need" : role} to node.apiAccess.tokens`;
    return textReply(`This server has no tokens. ${advice}, and go back to try again.\n`, 403);
  }
  const text = `Give any name, and as the password a token with the role ${role} or a higher one. Load this page again to do so, or go back.\n`;
  return { ...textReply(text, 401), headers: { "www-authenticate": 'Basic realm="azimuth"' } };
}
