// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the API server of a Kubernetes cluster and the credentials for it, from a kubeconfig or
 * from the service account of this Pod. The files are read for each request, because tokens and
 * certificates are replaced while in use. No error message quotes their content.
 */

import { existsSync, realpathSync } from "node:fs";
import { dirname, join, resolve, sep } from "node:path";
import type { ConnectionOptions, SecureContext } from "node:tls";
import * as z from "zod";
import { severityOf } from "../../../base/common/faults.ts";
import { reasonOf } from "../../../base/common/reason.ts";
import { requireText, textOf } from "../../../base/common/text.ts";
import { readRegular } from "../../../base/system/file.ts";
import { expectServerName, markTrustAnchors } from "../../../base/system/tls-peer.ts";
import { isAtOrBelow } from "../../../state/config/file-bounds.ts";
import { parseYaml } from "../../../state/config/yaml.ts";
import { SHARED_FOLDER, STAGED_FOLDER } from "../../../state/revision/revision.ts";
import type { KubernetesLookup } from "../../../steering/resource/listings.ts";
import { systemAuthorities } from "../../net/authorities.ts";
import { PEM_SIZE_MAX, tls } from "../../net/tls-files.ts";
import { requireFileToken } from "../http.ts";
import { listOf, requireShape } from "../shapes.ts";
import { createCredentialPlugin, execFields } from "./exec.ts";

export interface Access {
  readonly server: string;
  /** The default namespace, from the context or the service account. */
  readonly namespace: string;
  /** "" for none. */
  readonly token: string;
  readonly tls: {
    readonly secureContext?: SecureContext;
    readonly servername?: string;
    readonly checkServerIdentity?: NonNullable<ConnectionOptions["checkServerIdentity"]>;
    readonly rejectUnauthorized?: false;
  };
}

export interface AccessKeeper {
  /** Rejects if the configuration or the credentials are unusable. */
  get(): Promise<Access>;
  /** Drops cached credentials, after the server has refused them. */
  forget(): void;
}

/** What Kubernetes gives to a Pod. */
export interface PodEnvironment {
  readonly env: NodeJS.ProcessEnv;
  readonly folder: string;
}

const OWN_POD = { env: process.env, folder: "/var/run/secrets/kubernetes.io/serviceaccount" };

const text = z.string().nullish();
const clusterFields = z.looseObject({
  server: z.string(),
  "certificate-authority": text,
  "certificate-authority-data": text,
  "tls-server-name": text,
  "insecure-skip-tls-verify": z.boolean().nullish(),
});
const userFields = z.looseObject({
  token: text,
  tokenFile: text,
  "client-certificate": text,
  "client-certificate-data": text,
  "client-key": text,
  "client-key-data": text,
  exec: execFields.nullish(),
});
const contextFields = z.object({ cluster: z.string(), user: text, namespace: text });
/** Entries that are not used are not checked. */
const entries = listOf(z.looseObject({ name: z.coerce.string() }));
const kubeconfigFields = z.object({
  "current-context": text,
  contexts: entries,
  clusters: entries,
  users: entries,
});

/**
 * These keys are refused: ignoring them would connect in another way, or as another user, than the
 * file specifies.
 */
const UNSUPPORTED = ["proxy-url", "auth-provider", "username", "as"];

interface ChosenContext {
  readonly cluster: z.infer<typeof clusterFields>;
  readonly user: z.infer<typeof userFields>;
  readonly namespace: string;
}

export function createAccess(
  {
    kubeconfig,
    context,
    stateFolder,
  }: Pick<KubernetesLookup, "kubeconfig" | "context" | "stateFolder">,
  signal: AbortSignal,
  pod: PodEnvironment = OWN_POD,
): AccessKeeper {
  const folder = dirname(kubeconfig);
  const plugin = createCredentialPlugin(folder, signal);
  const provideSecureContext = createSecureContextCache();
  const locate = (file: string): string => locateNamedFile(kubeconfig, file, stateFolder);
  // A kubeconfig gives PEM either inline, in base64, or as a file. "" means neither.
  const loadPem = (data?: string | null, file?: string | null): string => {
    if (data) return Buffer.from(data, "base64").toString();
    return file ? requireText(file, readOrThrow(locate(file))) : "";
  };

  return {
    forget: plugin.forget,
    async get() {
      const { cluster, user, namespace } =
        kubeconfig === "" ? chooseInPod(pod) : chooseInFile(kubeconfig, context);
      const ca = loadPem(cluster["certificate-authority-data"], cluster["certificate-authority"]);

      // `exec` names a program that prints credentials. A configured token wins over that program's
      // token, but its client certificate wins over a configured one.
      if (user.exec) requireOutsideStateFolder(kubeconfig, stateFolder);
      const pluginCredential = user.exec ? await plugin.get(user.exec, cluster.server, ca) : {};
      const configuredToken = user.tokenFile
        ? requireFileToken(locate(user.tokenFile))
        : user.token;
      const token = (configuredToken || pluginCredential.token || "").trim();
      // Only visible ASCII characters.
      if (!/^[!-~]*$/.test(token)) throw new Error("the token has characters that are not allowed");

      const access = { server: cluster.server, namespace, token, tls: {} };
      if (new URL(cluster.server).protocol === "http:") return access;

      const secureContext = provideSecureContext(
        ca,
        pluginCredential.clientCertificateData ||
          loadPem(user["client-certificate-data"], user["client-certificate"]),
        pluginCredential.clientKeyData || loadPem(user["client-key-data"], user["client-key"]),
      );
      const serverName = cluster["tls-server-name"];
      const unverified = cluster["insecure-skip-tls-verify"] && {
        rejectUnauthorized: false as const,
      };
      return {
        ...access,
        tls: { secureContext, ...(serverName && expectServerName(serverName)), ...unverified },
      };
    },
  };
}

/** Lists the kubeconfig and the files that its context names. */
export function listAccessFiles({ kubeconfig, context }: KubernetesLookup): readonly string[] {
  if (kubeconfig === "") return [];

  try {
    const { cluster, user } = chooseInFile(kubeconfig, context);
    const named = [
      cluster["certificate-authority"],
      user.tokenFile,
      user["client-certificate"],
      user["client-key"],
    ];
    return [
      kubeconfig,
      ...named.flatMap((file) => (file ? resolve(dirname(kubeconfig), file) : [])),
    ];
  } catch {
    // The source reports what is wrong with the file.
    return [kubeconfig];
  }
}

function readOrThrow(file: string): Uint8Array {
  const octets = readRegular(file, PEM_SIZE_MAX);
  if (typeof octets === "string") throw new Error(`${file}: ${octets}`);
  return octets;
}

/**
 * Refuses `exec` in a kubeconfig inside the state folder. A configuration revision can put any file
 * there, and its author must not be able to run programs.
 */
function requireOutsideStateFolder(kubeconfig: string, stateFolder: string): void {
  const state = existsSync(stateFolder) ? realpathSync.native(stateFolder) : stateFolder;
  if (!realpathSync.native(kubeconfig).startsWith(join(state, sep))) return;
  throw new Error(`${kubeconfig}: exec is not allowed in a file of the state folder`);
}

/**
 * Resolves a path in the kubeconfig. A kubeconfig from a revision may name only files of that
 * revision, or its author could have this server's secrets sent as a token.
 */
function locateNamedFile(kubeconfig: string, named: string, stateFolder: string): string {
  const file = resolve(dirname(kubeconfig), named);
  // The folder of the revision (a configuration shared by the cluster) that the kubeconfig is in,
  // if any.
  const revision = [SHARED_FOLDER, STAGED_FOLDER]
    .map((name) => join(stateFolder, name))
    .find((folder) => isAtOrBelow(folder, kubeconfig));
  if (revision === undefined || isAtOrBelow(revision, file)) return file;

  throw new Error(
    `${kubeconfig}: it comes with a revision, so ${named} must be in that revision too`,
  );
}

function chooseInPod({ env, folder }: PodEnvironment): ChosenContext {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = "443" } = env;
  if (!host)
    throw new Error("the server does not run in a Pod of Kubernetes: set kubeconfig in the source");

  const namespace = readRegular(join(folder, "namespace"), PEM_SIZE_MAX);
  if (typeof namespace === "string") {
    throw new Error("the Pod has no service account token: set automountServiceAccountToken");
  }

  return {
    cluster: {
      server: `https://${host.includes(":") ? `[${host}]` : host}:${port}`,
      "certificate-authority": join(folder, "ca.crt"),
    },
    user: { tokenFile: join(folder, "token") },
    namespace: textOf(namespace).trim(),
  };
}

function chooseInFile(file: string, context: string): ChosenContext {
  const { value, faults } = parseYaml(file, readOrThrow(file));
  const firstError = faults.find((fault) => severityOf(fault) === "error");
  if (firstError !== undefined) throw new Error(`${file}:${firstError.place.line}: not valid YAML`);
  try {
    return chooseContext(requireShape(kubeconfigFields, value), context);
  } catch (error) {
    throw new Error(`${file}: ${reasonOf(error)}`);
  }
}

function chooseContext(
  config: z.infer<typeof kubeconfigFields>,
  contextName: string,
): ChosenContext {
  const readEntry = <T>(
    kind: "context" | "cluster" | "user",
    name: string,
    fields: z.ZodType<T>,
  ) => {
    const found = config[`${kind}s`].find((candidate) => candidate.name === name);
    if (found === undefined) throw new Error(`there is no ${kind} ${JSON.stringify(name)}`);
    // The fields are validated inside an object, so that an error names the path, such as
    // `cluster.server`.
    return requireShape(z.object({ [kind]: fields }), { [kind]: found[kind] ?? {} })[kind] as T;
  };

  const name = contextName || config["current-context"];
  if (!name) throw new Error("there is no current-context: set context in the source");
  const context = readEntry("context", name, contextFields);
  const cluster = readEntry("cluster", context.cluster, clusterFields);
  const user = context.user ? readEntry("user", context.user, userFields) : {};

  const clusterAndUser: Readonly<Record<string, unknown>> = { ...cluster, ...user };
  const unsupported = UNSUPPORTED.find((key) => clusterAndUser[key]);
  if (unsupported !== undefined) {
    const instead = "connect directly, with a token, a client certificate or exec";
    throw new Error(`${unsupported} is not supported: ${instead}`);
  }
  if (!/^https?:$/.test(URL.parse(cluster.server)?.protocol ?? "")) {
    throw new Error("cluster.server: expected a URL that begins with https://");
  }
  return { cluster, user, namespace: context.namespace || "default" };
}

/** Caches the last TLS context, because creating one costs more than a handshake. */
function createSecureContextCache() {
  let last: { readonly texts: string; readonly context: SecureContext } | null = null;
  return (ca: string, cert: string, key: string): SecureContext => {
    const texts = [ca, cert, key].join();
    if (last?.texts === texts) return last.context;
    try {
      const trusted = ca === "" ? systemAuthorities() : { ca: markTrustAnchors(ca) };
      const clientIdentity = cert + key === "" ? {} : { cert, key };
      last = { texts, context: tls().createSecureContext({ ...trusted, ...clientIdentity }) };
      return last.context;
    } catch {
      throw new Error("the client certificate and its key are not PEM, or do not belong together");
    }
  };
}
