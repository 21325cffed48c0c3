// SPDX-License-Identifier: Apache-2.0
/**
 * Lists, creates and revokes API tokens in the store. These changes are not in the history, so they
 * cannot be undone.
 */
import { hash, randomBytes } from "node:crypto";
import type { Host } from "../../reconciler/service-host/service.ts";
import { jsonReply, problemReply, type Reply } from "../../runtime/http/problem.ts";
import { isLoopback } from "../../state/config/listen.ts";
import { NO_ACCESS } from "../../state/config/node/api.ts";
import type { Unserved } from "../../state/store/progress.ts";
import {
  createTokenTransaction,
  hasName,
  isExpired,
  isRevoked,
  readTokens,
  type TokenRow,
  withRevocation,
} from "../../state/store/token-rows.ts";
import type { NewToken, Revocation, TokenDocument } from "./schemas.ts";
import type { TokenService } from "./service.ts";

/** Lets scanners for secrets find a token, and keeps a hyphen from its start. */
const PREFIX = "azimuth_";
/** Too many to guess, so a quick hash without salt is enough. */
const TOKEN_OCTETS = 32;

const accessOf = ({ configuration }: Host) =>
  configuration.state.loaded.node.apiAccess ?? NO_ACCESS;

const isConfigured = (host: Host, name: string): boolean =>
  accessOf(host).tokens.some(({ id }) => id === name);

export function listTokens({ host, rows }: TokenService): readonly TokenDocument[] {
  const stored = [...rows().values()].filter((row) => !isRevoked(row)).map(tokenToDocument);
  const configured = accessOf(host).tokens.map(({ id: name, role, rights }): TokenDocument => {
    const times = { createdAt: null, expiresAt: null, isExpired: false };
    return { name, role, ...(rights && { rights }), source: "configuration", ...times };
  });
  return [...stored, ...configured].sort((a, b) => (a.name < b.name ? -1 : 1));
}

function tokenToDocument(row: TokenRow): TokenDocument {
  const { name, role, rights, createdAt, expiresAt = null } = row;
  const times = { createdAt, expiresAt, isExpired: isExpired(row) };
  return { name, role, ...(rights && { rights }), source: "store", ...times };
}

export async function addToken(host: Host, row: TokenRow): Promise<Reply> {
  const { store } = host;
  const { name } = row;
  if (isConfigured(host, name)) {
    return problemReply(409, `node.apiAccess already has a token ${name}: choose another name.`);
  }

  const token = PREFIX + randomBytes(TOKEN_OCTETS).toString("base64url");
  const result = await store.commit(() =>
    hasName(readTokens(store.reader), name)
      ? { declined: null }
      : { transaction: createTokenTransaction([[hash("sha256", token), row]]) },
  );
  if (result.kind === "declined") {
    return problemReply(409, `The token ${name} exists: choose another name, or revoke it first.`);
  }
  if (result.kind === "unavailable") {
    return problemReply(503, `The token cannot be made now: ${result.reason}.`);
  }

  const unserved = listUnservedServers(result.unserved);
  const warnings = [
    ...unserved.map((server) => `${server.name} does not accept the token yet: ${server.reason}`),
    ...listAccessWarnings(host, row),
  ];
  return jsonReply({ ...tokenToDocument(row), token, unserved, warnings } satisfies NewToken, 201);
}

function listAccessWarnings(host: Host, { rights }: TokenRow): readonly string[] {
  const { api } = host.data.node;
  const { loopbackRole } = accessOf(host);
  const isOpen = api !== null && isLoopback(api) && loopbackRole === "operate";
  if (rights === undefined || !isOpen) return [];
  return [
    "requests from this machine may change all zones without a token: set node.apiAccess.loopbackRole to read or none",
  ];
}

/** A repeated revocation is written again, so its reply names the servers that still lack it. */
export async function revokeToken(host: Host, name: string): Promise<Reply> {
  const { store } = host;
  const configuredMessage = `The token ${name} is defined in node.apiAccess of ${host.data.node.name}: remove it there, and run \`azimuth reload\``;
  const result = await store.commit(() => {
    const named = [...readTokens(store.reader)].filter(([, row]) => row.name === name);
    const valid = named.filter(([, row]) => !isRevoked(row));
    const toRevoke = valid.length > 0 || isConfigured(host, name) ? valid : named.slice(-1);
    if (toRevoke.length === 0) return { declined: null };
    return {
      transaction: createTokenTransaction(toRevoke.map(([key, row]) => [key, withRevocation(row)])),
    };
  });

  if (result.kind === "declined") {
    return isConfigured(host, name)
      ? problemReply(409, `${configuredMessage}.`)
      : problemReply(404, `There is no token ${name}. \`azimuth token list\` shows all names.`);
  }
  if (result.kind === "unavailable") {
    return problemReply(503, `The token cannot be revoked now: ${result.reason}.`);
  }

  const unserved = listUnservedServers(result.unserved);
  const warnings = [
    ...unserved.map((server) => `${server.name} may still accept the token: ${server.reason}`),
    ...(isConfigured(host, name) ? [configuredMessage] : []),
  ];
  return jsonReply({ name, unserved, warnings } satisfies Revocation);
}

const listUnservedServers = (unserved: readonly Unserved[]): Revocation["unserved"] =>
  unserved.map(({ name, reason }) => ({ name, reason }));
