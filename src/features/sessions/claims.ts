// SPDX-License-Identifier: Apache-2.0
/**
 * Reads a person's name and groups from the claims of an OpenID Connect provider (ID token and
 * UserInfo). An email address is trusted only if the provider has verified it.
 *
 * Invariants
 *   token-first  UserInfo only fills the gaps of the ID token.
 *   one-source   An address is verified by the claims that came with it, and by no others.
 */
import type { OidcConfig } from "../../state/config/node/api.ts";
import { isPlainText } from "../../steering/planning/forced-order.ts";
import { NAME_MAX, type Person } from "./person.ts";

export type Claims = Readonly<Record<string, unknown>>;
/** `sub` is the provider's permanent id of the person. */
export type TokenClaims = Claims & { readonly sub: string };

type ClaimConfig = Pick<OidcConfig, "issuer" | "groupsClaim">;

const GOOGLE_HOST = "accounts.google.com";
const GMAIL_ADDRESS = /@(gmail|googlemail)\.com$/i;
/** Levels that are searched for a claim; Keycloak's `resource_access.CLIENT.roles` has three. */
const DEPTH_MAX = 4;

/**
 * The groups come from the claim that `groupsClaim` names; with "email", the verified address is
 * the only group. The name is the first of: verified address, user name, `sub`. The aliases are all
 * names by which an admin may end the person's sessions.
 */
export function readPerson(config: ClaimConfig, token: TokenClaims, userInfo: Claims = {}): Person {
  const sources = [token, userInfo];
  const address = readAddress(config, token, userInfo);

  const { groupsClaim } = config;
  const claim =
    groupsClaim === "email"
      ? address.verified
      : sources.map((claims) => findClaim(claims, groupsClaim)).find(isGroupList);
  const groups = claim === undefined ? null : [claim].flat().filter((g) => typeof g === "string");

  // If the token is enough to sign in, the name must not depend on whether UserInfo answers.
  const tokenName = hasGroups(config, token) ? findName(config, token, {}) : undefined;
  const name = tokenName ?? findName(config, token, userInfo) ?? [token.sub].find(isName) ?? "?";

  const addressesAndUserNames = sources.flatMap((claims) => [
    claims["email"],
    claims["preferred_username"],
  ]);
  const aliases = [name, token.sub, ...addressesAndUserNames]
    .filter(isName)
    .map((text) => text.toLowerCase());

  const person = { subject: token.sub, name, aliases: [...new Set(aliases)], groups };
  if (groups !== null) return person;

  const doubt = groupsClaim === "email" ? address.doubt : undefined;
  return { ...person, whyNoGroups: doubt ?? explainMissingClaim(groupsClaim, sources) };
}

/** Whether the ID token alone decides the role. */
export function hasGroups(config: ClaimConfig, token: Claims): boolean {
  if (config.groupsClaim === "email") return readAddress(config, token, {}).verified !== undefined;
  return isGroupList(findClaim(token, config.groupsClaim));
}

/** Whether the ID token has all names by which an admin may end the session. */
export function hasAllNames(token: Claims): boolean {
  return isName(token["email"]) && isName(token["preferred_username"]);
}

function findName(config: ClaimConfig, token: Claims, userInfo: Claims): string | undefined {
  const { verified } = readAddress(config, token, userInfo);
  return [verified, token["preferred_username"], userInfo["preferred_username"]].find(isName);
}

/**
 * Returns the email address if it is verified, or else in `doubt` the reason why it is not trusted.
 */
function readAddress(
  { issuer }: ClaimConfig,
  token: Claims,
  userInfo: Claims,
): { readonly verified?: string; readonly doubt?: string } {
  // The token decides if it has both an address and `email_verified`, or if UserInfo has no
  // address. Otherwise both come from UserInfo.
  const isSettled = isName(token["email"]) && token["email_verified"] !== undefined;
  const claims = isSettled || !isName(userInfo["email"]) ? token : userInfo;
  const address = claims["email"];
  if (!isName(address)) return {};

  // Some providers let people type any address into their profile.
  if (claims["email_verified"] !== true) {
    return { doubt: `the provider has not verified the address ${address}. Verify it there` };
  }

  // Google checks the address of a private account once, and the mailbox may have a new owner
  // since. The claim `hd` (hosted domain) marks an account of Google Workspace.
  const isManaged = isName(claims["hd"]) || GMAIL_ADDRESS.test(address);
  if (new URL(issuer).hostname === GOOGLE_HOST && !isManaged) {
    return {
      doubt: `Google does not vouch for ${address}: it belongs to a private account. Use a Google Workspace or Gmail account`,
    };
  }
  return { verified: address };
}

/**
 * Returns the claim at a path with dots, such as `realm_access.roles`. A key may itself have dots,
 * as Auth0's URLs do, so each key that begins the path is tried.
 */
function findClaim(claims: unknown, path: string): unknown {
  if (!isMapping(claims)) return undefined;
  if (Object.hasOwn(claims, path)) return claims[path];

  return Object.keys(claims)
    .filter((key) => path.startsWith(`${key}.`))
    .map((key) => findClaim(claims[key], path.slice(key.length + 1)))
    .find((found) => found !== undefined);
}

function explainMissingClaim(groupsClaim: string, sources: readonly Claims[]): string {
  // Entra ID sends a link to its own API in place of more than 200 groups.
  const hasOverage = sources.some(
    (claims) =>
      findClaim(claims["_claim_names"], groupsClaim) !== undefined ||
      (groupsClaim === "groups" && claims["hasgroups"] === true),
  );
  if (hasOverage) {
    return "the user has too many groups, so the provider left them out (overage). Let it send only the groups of this application, or use app roles with `groupsClaim: roles`";
  }

  const missing = `the provider sent no claim "${groupsClaim}"`;
  // Looks for the claim that was probably meant: for "roles", `realm_access.roles` or `roles.app`.
  const nested = sources
    .flatMap((claims) => listPaths(claims, DEPTH_MAX))
    .find((path) => path.endsWith(`.${groupsClaim}`) || path.startsWith(`${groupsClaim}.`));
  if (nested !== undefined && isName(nested)) {
    return `${missing} with groups, but the nested claim "${nested}". To use that, set it as groupsClaim in node.apiAccess.oidc`;
  }
  return `${missing} in the ID token or by UserInfo. Check the user's groups there, and scopes and groupsClaim in node.apiAccess.oidc`;
}

function listPaths(claims: Claims, depth: number): string[] {
  return Object.entries(claims).flatMap(([key, value]) => {
    if (!isMapping(value)) return isGroupList(value) ? [key] : [];
    return depth === 1 ? [] : listPaths(value, depth - 1).map((path) => `${key}.${path}`);
  });
}

const isGroupList = (value: unknown): boolean => typeof value === "string" || Array.isArray(value);

function isMapping(value: unknown): value is Claims {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function isName(value: unknown): value is string {
  if (typeof value !== "string") return false;
  return value.trim() !== "" && value.length <= NAME_MAX && isPlainText(value);
}
