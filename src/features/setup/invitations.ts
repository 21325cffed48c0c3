// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth invite --list` and `--revoke`: lists or revokes the join tokens (invitations) of a
 * cluster, through the running server.
 */
import { listText } from "../../base/common/list-text.ts";
import { askCluster } from "../../cluster/client.ts";
import type { InviteRequest, ListedInvitation } from "../../cluster/identity/invitations.ts";
import { parseToken, secretHash, shortInvitationId } from "../../cluster/identity/token.ts";
import type { Call } from "../../runtime/terminal/command.ts";
import { jsonText } from "../../runtime/terminal/context.ts";
import { cell, tableText } from "../../runtime/terminal/table.ts";
import { isColoured } from "../../runtime/terminal/terminal.ts";
import { ROLES } from "../../state/store/member-rows.ts";
import { type Installation, type SetupOptions, warn } from "./site.ts";
import { controlSocketPath } from "./start.ts";

const HEADINGS = ["ID", "ROLE", "EXPIRES", "FOR", "MADE BY", "USED BY"];
const NAMED_MAX = 5;

export async function manageInvitations(
  call: Call<SetupOptions>,
  site: Installation,
): Promise<void> {
  const { list, revoke, address, quiet, once, many, expires } = call.options;
  if (list && revoke !== undefined) throw new Error("give either --list or --revoke");

  // In `invite --revoke voter` the word is the role.
  const isRole = ROLES.some((role) => role === revoke);
  const idOrToken = typeof revoke === "string" && !isRole ? revoke : null;
  if (isRole || call.args[0] || address || quiet || once || many || expires !== "1h") {
    const ended = idOrToken === null ? "all tokens" : "one token";
    const effect = list ? "--list shows all tokens" : `--revoke revokes ${ended}`;
    warn(
      call,
      `${effect}, so a role, --address, --expires, --once, --many and --quiet have no effect`,
    );
  }

  if (list) await printInvitations(call, site);
  else await revokeInvitations(call, site, idOrToken);
}

export async function askAboutInvitations(
  { terminal }: Pick<Call, "terminal">,
  site: Installation,
  question: InviteRequest,
): Promise<unknown> {
  const reply = await askCluster(controlSocketPath(site), { ...question, author: terminal.user() });
  if (reply.kind !== "answer") throw new Error(reply.detail);

  return reply.value;
}

export const formatExpiry = (expiresMs: number): string =>
  `${new Date(expiresMs).toISOString().slice(0, 16).replace("T", " ")} UTC`;

async function printInvitations(call: Call<SetupOptions>, site: Installation): Promise<void> {
  const { terminal, json, color } = call;
  const invitations = site.loaded.node.cluster
    ? ((await askAboutInvitations(call, site, { kind: "invitations" })) as ListedInvitation[])
    : [];
  if (json) return terminal.out(jsonText(invitations));
  if (invitations.length === 0) return terminal.out("There are no valid join tokens.\n");

  const rows = invitations.map(({ id, role, expiresMs, isSingleUse, author, usedBy }) => {
    const servers = listText(usedBy, NAMED_MAX);
    const uses = isSingleUse ? "one server" : "any number";
    return [id, role, formatExpiry(expiresMs), uses, author, servers].map((text) =>
      cell(text || "-"),
    );
  });
  const columns = HEADINGS.map((heading) => ({ heading }));
  terminal.out(tableText(columns, rows, isColoured(terminal, "out", color)));
}

async function revokeInvitations(
  call: Call<SetupOptions>,
  site: Installation,
  idOrToken: string | null,
): Promise<void> {
  const question: InviteRequest =
    idOrToken === null
      ? { kind: "revoke-invitations" }
      : { kind: "revoke-invitation", invitation: parseInvitationId(idOrToken) };
  const { cluster } = site.loaded.node;
  if (!cluster && idOrToken !== null)
    throw new Error("this server has no cluster, and so no join tokens");

  const revoked = cluster ? await askAboutInvitations(call, site, question) : 0;
  call.terminal.out(call.json ? jsonText({ revoked }) : `Join tokens revoked: ${revoked}.\n`);
}

/**
 * Returns the short id for a token or an id. Other text is refused, because a part of a token would
 * otherwise get into the audit log.
 */
function parseInvitationId(text: string): string {
  const token = parseToken(text);
  if (token !== null) return shortInvitationId(secretHash(token.secret));

  const id = text.trim().toLowerCase();
  if (/^[\da-f]{8}$/.test(id)) return id;
  throw new Error("--revoke needs a whole join token, or its id in `azimuth invite --list`");
}
