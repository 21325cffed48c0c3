// SPDX-License-Identifier: Apache-2.0
/**
 * Loads the API's certificate, client authorities and tokens from the configuration and its files,
 * and finds the caller that a token, certificate or session belongs to.
 *
 * Invariants
 *   R1  A file that cannot be read changes nothing: the certificate, the authorities and the tokens
 *       in force stay. If there were none before, the server uses its own certificate, and the
 *       token is not valid.
 *   R2  Tokens are kept as hashes. Those of the configuration, which a person may have chosen, are all
 *       compared in constant time. Stored ones are random, so the time of a lookup reveals nothing.
 *   R3  The key of the server's own certificate is readable only by the user of the server.
 */

import { createHash, timingSafeEqual } from "node:crypto";
import { existsSync } from "node:fs";
import { hostname, networkInterfaces } from "node:os";
import { join } from "node:path";
import type { TlsOptions } from "node:tls";
import { reasonOf } from "../../base/common/reason.ts";
import { readRegular } from "../../base/system/file.ts";
import { markTrustAnchors } from "../../base/system/tls-peer.ts";
import type { SessionService } from "../../features/sessions/service.ts";
import type { StoredTokens } from "../../features/tokens/service.ts";
import { API_CERTIFICATE_NAME, coversName, makeSelfSigned } from "../../runtime/net/self-signed.ts";
import { type LoadedTls, loadPem, loadTls, PEM_SIZE_MAX } from "../../runtime/net/tls-files.ts";
import { createTokenCache } from "../../runtime/net/token-file.ts";
import { type ApiAccess, NO_ACCESS } from "../../state/config/node/api.ts";
import { type ClusterConfig, findOwnAddress } from "../../state/config/node/cluster.ts";
import { openToAll } from "../../state/config/node/schema-api.ts";
import type { ApiCertificate } from "../../state/documents/documents.ts";
import { writePieces } from "../../state/files/write-file.ts";
import { type AccessRules, type Caller, DEFAULT_RULES } from "./access.ts";
import type { Access } from "./app-options.ts";
import { findLinkCaller, findSessionCaller } from "./session-cookie.ts";
import { findSignInUrl } from "./sign-in.ts";

/** In the state folder. */
const API_KEY_NAME = "api.key";

export interface ApiCredentials extends Access {
  /**
   * Loads the files that a configuration names. Call it when the configuration or one of the files
   * has changed.
   */
  read(access: ApiAccess | undefined): void;
  certificate(): ApiCertificate;
}

export interface ApiCredentialsOptions {
  readonly stateFolder: string;
  /** The name of this server: the first name in its self-signed certificate. */
  readonly name: string;
  readonly cluster?: ClusterConfig | null | undefined;
  readonly stored?: StoredTokens | undefined;
  readonly sessions?: SessionService | undefined;
  readonly log: {
    info(fields: object, message: string): void;
    error(fields: object, message: string): void;
  };
}

interface ServerCertificate {
  readonly loaded: LoadedTls;
  readonly selfSigned: boolean;
}

export function createApiCredentials(options: ApiCredentialsOptions): ApiCredentials {
  const { log, stored, sessions } = options;
  const readTokenFile = createTokenCache();
  let access = NO_ACCESS;
  let rules = DEFAULT_RULES;
  let certificate: ServerCertificate | null = null;
  let authorities: Uint8Array | null = null;
  let tls: TlsOptions | null = null;
  let tokens: readonly { readonly hash: Uint8Array; readonly caller: Caller }[] = [];

  const readCertificate = (): void => {
    // Null if no certificate is configured, and a string if the configured one cannot be used.
    const loaded = access.files === null ? null : loadTls(access.files);
    const { names = [] } = access;
    let next: ServerCertificate | null = null;

    // If the configured certificate cannot be used, the faults of the configuration give the
    // reason. A self-signed one is needed if there is none yet, or if none is configured and the
    // present one does not fit.
    if (loaded !== null && typeof loaded !== "string") next = { loaded, selfSigned: false };
    else if (
      certificate === null ||
      (loaded === null && !(certificate.selfSigned && coversAll(certificate.loaded, names)))
    ) {
      next = { loaded: loadOrCreateSelfSigned(options, names), selfSigned: true };
    }

    if (next === null || next.loaded.fingerprint === certificate?.loaded.fingerprint) return;
    certificate = next;
    const { fingerprint } = next.loaded;
    log.info({ fingerprint, selfSigned: next.selfSigned }, "certificate of the API");
  };

  const readAuthorities = (): void => {
    // Null if no client CA is configured. A string is a read error, which changes nothing (R1).
    const content = access.clientCa === "" ? null : readRegular(access.clientCa, PEM_SIZE_MAX);
    if (typeof content !== "string") authorities = content;
  };

  return {
    read(next = NO_ACCESS) {
      const formerCertificate = certificate;
      const formerAuthorities = authorities;
      access = next;
      rules = accessToRules(next);
      readCertificate();
      readAuthorities();

      if (
        tls === null ||
        certificate !== formerCertificate ||
        !areSameOctets(formerAuthorities, authorities)
      ) {
        tls = buildTlsOptions(certificate!.loaded, authorities);
      }

      // A configured token is given either in a file or as its hash.
      tokens = access.tokens.flatMap(({ id, role, rights, sha256, file }) => {
        const token = file === "" ? null : readTokenFile(file);
        if (token instanceof Error) return [];
        const hash = token === null ? Buffer.from(sha256, "hex") : hashOf(token);
        return [{ hash, caller: createCaller(`token ${id}`, role, rights) }];
      });
    },
    tls: () => tls!,
    /** The tokens in the store count too. */
    rules: () => (stored?.rows().size ? { ...rules, hasTokens: true } : rules),
    requestsPerSecond: () => access.requestsPerSecond,
    isOpen: (what) =>
      what === "sign-in" || openToAll.indexOf(what) <= openToAll.indexOf(access.withoutToken),
    ofSession: (request) => (sessions ? findSessionCaller(sessions, request) : null),
    ofToken(token) {
      const hash = hashOf(token);
      let caller: Caller | null = null;
      // All tokens are compared, even after a match, so that the time reveals nothing (R2).
      for (const configured of tokens)
        if (timingSafeEqual(configured.hash, hash)) caller = configured.caller;

      const tokenHash = hash.toString("hex");
      caller ??= stored ? findStoredCaller(stored, tokenHash) : null;
      if (caller !== null) return { ...caller, tokenHash };
      return sessions ? findLinkCaller(sessions, token) : null;
    },
    ofCertificate(names) {
      const client = access.clients.find(({ name }) => names.includes(name));
      return client ? createCaller(`certificate ${client.name}`, client.role, client.rights) : null;
    },
    certificate() {
      const { fingerprint, expiresAt } = certificate!.loaded;
      return {
        fingerprint,
        selfSigned: certificate!.selfSigned,
        expiresAt: expiresAt.toISOString(),
      };
    },
  };
}

function createCaller(name: string, role: Caller["role"], rights: Caller["rights"]): Caller {
  return rights === undefined ? { name, role } : { name, role, rights };
}

function findStoredCaller({ valid }: StoredTokens, hash: string): Caller | null {
  const row = valid(hash);
  if (row === null) return null;
  const stored = { isValid: () => valid(hash) !== null };
  return { ...createCaller(`token ${row.name}`, row.role, row.rights), stored };
}

function accessToRules(access: ApiAccess): AccessRules {
  const { loopbackRole, publicOrigin = "" } = access;
  return {
    loopbackRole: loopbackRole === "none" ? null : loopbackRole,
    hasTokens: access.tokens.length > 0,
    publicOrigin,
    signInUrl: findSignInUrl(access.oidc),
  };
}

const hashOf = (token: string): Buffer => createHash("sha256").update(token).digest();

function areSameOctets(a: Uint8Array | null, b: Uint8Array | null): boolean {
  return a === b || (a !== null && b !== null && Buffer.compare(a, b) === 0);
}

/**
 * The handshake accepts clients without a valid certificate, because they may have a token. Both
 * are checked for each request.
 */
function buildTlsOptions({ options }: LoadedTls, authorities: Uint8Array | null): TlsOptions {
  const common = { ...options, ALPNProtocols: ["http/1.1"] };
  if (authorities === null) return common;
  const ca = markTrustAnchors(authorities);
  return { ...common, ca, requestCert: true, rejectUnauthorized: false };
}

function coversAll({ options }: LoadedTls, names: readonly string[]): boolean {
  return names.every((name) => coversName(options.cert as Buffer, name));
}

/**
 * Returns the self-signed certificate in the state folder. A new one is made at the first start,
 * and when the old one has expired or lacks one of `names`. Clients trust that very file, so no
 * other change of the machine replaces it.
 */
function loadOrCreateSelfSigned(
  { stateFolder, name, cluster, log }: ApiCredentialsOptions,
  names: readonly string[],
): LoadedTls {
  const files = {
    certificate: join(stateFolder, API_CERTIFICATE_NAME),
    key: join(stateFolder, API_KEY_NAME),
  };
  if (existsSync(files.certificate)) {
    const saved = loadTls(files);
    if (
      typeof saved !== "string" &&
      saved.expiresAt.getTime() > Date.now() &&
      coversAll(saved, names)
    )
      return saved;
  }

  const pem = makeSelfSigned(
    listMachineNames(name, names, findOwnAddress({ name, cluster })?.address),
  );
  try {
    writePieces(files.key, [Buffer.from(pem.key)]);
    writePieces(files.certificate, [Buffer.from(pem.certificate)], 0o644);
  } catch (error) {
    const text = "the certificate of the API could not be saved, and lasts until the next start";
    log.error({ reason: reasonOf(error) }, text);
  }

  const loaded = loadPem(Buffer.from(pem.certificate), Buffer.from(pem.key));
  if (typeof loaded === "string") throw new Error(loaded);
  return loaded;
}

/** Lists the names and addresses by which clients may reach this machine. */
function listMachineNames(
  name: string,
  configured: readonly string[],
  advertised = "localhost",
): readonly string[] {
  const hosts = [name, hostname(), "localhost"].filter((host) => /^[\w.-]{1,253}$/.test(host));
  const addresses = Object.values(networkInterfaces()).flatMap((list) =>
    (list ?? []).map(({ address }) => address.replace(/%.*/, "")),
  );
  return [
    ...new Set([
      ...hosts,
      ...configured,
      advertised.replace(/\.$/, ""),
      "127.0.0.1",
      "::1",
      ...addresses,
    ]),
  ].slice(0, NAMES_MAX);
}

/** A machine may have thousands of addresses. */
const NAMES_MAX = 100;
