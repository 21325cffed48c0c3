// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the API server of a cluster and the credentials for it: in a kubeconfig, or those of the Pod.
 * The files are read for each request, because tokens and certificates are replaced while they are in
 * use. No message quotes them.
 */

import { existsSync, realpathSync } from "node:fs";
import { dirname, join, resolve, sep } from "node:path";
import type { SecureContext } from "node:tls";
import * as z from "zod";
import { severityOf } from "../../../base/common/faults.ts";
import { reasonOf } from "../../../base/common/reason.ts";
import { textOf } from "../../../base/common/text.ts";
import { readRegular } from "../../../base/system/file.ts";
import { isAtOrBelow } from "../../../state/config/file-bounds.ts";
import { parseYaml } from "../../../state/config/yaml.ts";
import { SHARED_FOLDER, STAGED_FOLDER } from "../../../state/revision/revision.ts";
import type { KubernetesLookup } from "../../../steering/resource/listings.ts";
import { systemAuthorities } from "../../net/authorities.ts";
import { PEM_SIZE_MAX, tls } from "../../net/tls-files.ts";
import { tokenOf } from "../http.ts";
import { listOf, shaped } from "../shapes.ts";
import { createPlugin, execFields } from "./exec.ts";

export interface Access {
  readonly server: string;
  /** Of the context or the service account. */
  readonly namespace: string;
  /** "" for none. */
  readonly token: string;
  readonly tls: {
    readonly secureContext?: SecureContext;
    readonly servername?: string;
    readonly rejectUnauthorized?: false;
  };
}

export interface AccessKeeper {
  /** Rejects with the reason why there is none. */
  get(): Promise<Access>;
  /** The server has refused the credentials. */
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

/** To ignore these would connect in another way, or as somebody else, than the file says. */
const UNSUPPORTED = ["proxy-url", "auth-provider", "username", "as"];

interface Chosen {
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
  const plugin = createPlugin(folder, signal);
  const contextOf = createContexts();
  const locate = (file: string): string => locateNamedFile(kubeconfig, file, stateFolder);
  const pem = (data?: string | null, file?: string | null): string => {
    if (data) return Buffer.from(data, "base64").toString();
    return file ? textOf(read(locate(file))) : "";
  };
  return {
    forget: plugin.forget,
    async get() {
      const { cluster, user, namespace } =
        kubeconfig === "" ? chooseInPod(pod) : chooseInFile(kubeconfig, context);
      const ca = pem(cluster["certificate-authority-data"], cluster["certificate-authority"]);
      if (user.exec) checkOwnFile(kubeconfig, stateFolder);
      const ofPlugin = user.exec ? await plugin.get(user.exec, cluster.server, ca) : {};
      const ownToken = user.tokenFile ? tokenOf(locate(user.tokenFile)) : user.token;
      const token = (ownToken || ofPlugin.token || "").trim();
      if (!/^[!-~]*$/.test(token)) throw new Error("the token has characters that are not allowed");
      const access = { server: cluster.server, namespace, token, tls: {} };
      if (new URL(cluster.server).protocol === "http:") return access;
      const secureContext = contextOf(
        ca,
        ofPlugin.clientCertificateData ||
          pem(user["client-certificate-data"], user["client-certificate"]),
        ofPlugin.clientKeyData || pem(user["client-key-data"], user["client-key"]),
      );
      const servername = cluster["tls-server-name"];
      const unverified = cluster["insecure-skip-tls-verify"] && {
        rejectUnauthorized: false as const,
      };
      return {
        ...access,
        tls: { secureContext, ...(servername && { servername }), ...unverified },
      };
    },
  };
}

/** The kubeconfig, and the files that its context names. */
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

function read(file: string): Uint8Array {
  const octets = readRegular(file, PEM_SIZE_MAX);
  if (typeof octets === "string") throw new Error(`${file}: ${octets}`);
  return octets;
}

/** A revision can bring any file into the state folder, and its author is not to run programs. */
function checkOwnFile(kubeconfig: string, stateFolder: string): void {
  const state = existsSync(stateFolder) ? realpathSync.native(stateFolder) : stateFolder;
  if (!realpathSync.native(kubeconfig).startsWith(join(state, sep))) return;
  throw new Error(`${kubeconfig}: exec is not allowed in a file of the state folder`);
}

/** The author of a revision must not have a secret of this server sent as a token either. */
function locateNamedFile(kubeconfig: string, named: string, stateFolder: string): string {
  const file = resolve(dirname(kubeconfig), named);
  const revision = [SHARED_FOLDER, STAGED_FOLDER]
    .map((name) => join(stateFolder, name))
    .find((folder) => isAtOrBelow(folder, kubeconfig));
  if (revision === undefined || isAtOrBelow(revision, file)) return file;

  throw new Error(
    `${kubeconfig}: it comes with a revision, so ${named} must be in that revision too`,
  );
}

function chooseInPod({ env, folder }: PodEnvironment): Chosen {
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

function chooseInFile(file: string, context: string): Chosen {
  const { value, faults } = parseYaml(file, read(file));
  const wrong = faults.find((fault) => severityOf(fault) === "error");
  if (wrong !== undefined) throw new Error(`${file}:${wrong.place.line}: not valid YAML`);
  try {
    return choose(shaped(kubeconfigFields, value), context);
  } catch (error) {
    throw new Error(`${file}: ${reasonOf(error)}`);
  }
}

function choose(config: z.infer<typeof kubeconfigFields>, wanted: string): Chosen {
  const entry = <T>(kind: "context" | "cluster" | "user", name: string, fields: z.ZodType<T>) => {
    const found = config[`${kind}s`].find((one) => one.name === name);
    if (found === undefined) throw new Error(`there is no ${kind} ${JSON.stringify(name)}`);
    return shaped(z.object({ [kind]: fields }), { [kind]: found[kind] ?? {} })[kind] as T;
  };
  const name = wanted || config["current-context"];
  if (!name) throw new Error("there is no current-context: set context in the source");
  const context = entry("context", name, contextFields);
  const cluster = entry("cluster", context.cluster, clusterFields);
  const user = context.user ? entry("user", context.user, userFields) : {};
  const both: Readonly<Record<string, unknown>> = { ...cluster, ...user };
  const unsupported = UNSUPPORTED.find((key) => both[key]);
  if (unsupported !== undefined) {
    const instead = "connect directly, with a token, a client certificate or exec";
    throw new Error(`${unsupported} is not supported: ${instead}`);
  }
  if (!/^https?:$/.test(URL.parse(cluster.server)?.protocol ?? "")) {
    throw new Error("cluster.server: expected a URL that begins with https://");
  }
  return { cluster, user, namespace: context.namespace || "default" };
}

/** Keeps the last context, because making one costs more than a handshake. */
function createContexts() {
  let last: { readonly texts: string; readonly context: SecureContext } | null = null;
  return (ca: string, cert: string, key: string): SecureContext => {
    const texts = [ca, cert, key].join();
    if (last?.texts === texts) return last.context;
    try {
      const trusted = ca === "" ? systemAuthorities() : { ca };
      const own = cert + key === "" ? {} : { cert, key };
      last = { texts, context: tls().createSecureContext({ ...trusted, ...own }) };
      return last.context;
    } catch {
      throw new Error("the client certificate and its key are not PEM, or do not belong together");
    }
  };
}
