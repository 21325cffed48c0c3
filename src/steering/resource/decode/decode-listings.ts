// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes the settings of each kind of discovery source (`file`, `url`, `srv`, `kubernetes`,
 * `consul`) into its lookup, and checks keys that depend on each other.
 */
import { type FaultKey, fault } from "../../../base/common/faults.ts";
import { absoluteHost } from "../host.ts";
import type {
  ConsulLookup,
  FileLookup,
  HttpSettings,
  KubernetesLookup,
  SrvLookup,
  UrlLookup,
} from "../listings.ts";
import type { Path } from "../place.ts";
import type {
  ConsulFields,
  FileFields,
  KubernetesFields,
  SrvFields,
  UrlFields,
} from "../schema/schema-listings.ts";
import type { RowContext } from "./decode-rows.ts";

export interface ListingContext extends RowContext {
  /** The path of the fields: `sources`, the id, the kind. */
  readonly path: Path;
  /** The names of the labels that the source reads from each listed target. */
  readonly labels: readonly string[];
}

/** Files are watched, and also polled at this interval for file systems that report no changes. */
const FILE_INTERVAL_MS = 5000;

function addFault(
  { faults, placeOf, path }: ListingContext,
  key: FaultKey,
  subPath: Path,
  detail: string,
) {
  // `path[1]` is the id of the source.
  faults.push(fault(key, placeOf([...path, ...subPath]), `source ${path[1]}: ${detail}`));
}

function resolveOptionalPath(file: string | undefined, { resolvePath }: ListingContext): string {
  return file === undefined ? "" : resolvePath(file);
}

export function decodeFile(fields: FileFields, context: ListingContext): FileLookup {
  const written = [fields].flat();
  // A wildcard before a slash would be in the name of a folder.
  if (written.some((path) => /[*?].*\//.test(path))) {
    addFault(context, "CONFIG_VALUE", [], "only the last part of a path may be a glob");
  }
  const paths = written.map((path) => context.resolvePath(path));
  return { kind: "file", paths, labels: context.labels, intervalMs: FILE_INTERVAL_MS };
}

function decodeHttp(fields: UrlFields | ConsulFields, context: ListingContext): HttpSettings {
  const url = URL.parse(fields.address);
  const firstTlsKey = (["ca", "certificate", "key"] as const).find(
    (key) => fields[key] !== undefined,
  );

  if (url === null || !/^https?:$/.test(url.protocol)) {
    addFault(context, "CONFIG_VALUE", ["address"], "address must begin with http:// or https://");
  } else if (url.username + url.password !== "") {
    const detail = "address may not contain a user or password; use tokenFile";
    addFault(context, "CONFIG_VALUE", ["address"], detail);
  } else if (url.protocol === "http:" && firstTlsKey !== undefined) {
    addFault(
      context,
      "CONFIG_KEYS_EXCLUSIVE",
      [firstTlsKey],
      `${firstTlsKey} has no effect without https://`,
    );
  }

  if ((fields.certificate === undefined) !== (fields.key === undefined)) {
    const [given, other] =
      fields.key === undefined ? ["certificate", "key"] : ["key", "certificate"];
    addFault(context, "CONFIG_KEY_MISSING", [given!], `${given} is given without ${other}`);
  }

  return {
    url: url?.href ?? "",
    tokenFile: resolveOptionalPath(fields.tokenFile, context),
    ca: resolveOptionalPath(fields.ca, context),
    certificate: resolveOptionalPath(fields.certificate, context),
    keyFile: resolveOptionalPath(fields.key, context),
    timeoutMs: fields.timeoutSecs * 1000,
  };
}

export function decodeUrl(fields: UrlFields, context: ListingContext): UrlLookup {
  return {
    kind: "url",
    ...decodeHttp(fields, context),
    tokenScheme: fields.tokenScheme,
    labels: context.labels,
    intervalMs: fields.intervalSecs * 1000,
  };
}

export function decodeConsul(fields: ConsulFields, context: ListingContext): ConsulLookup {
  const { service, tags, onlyPassing, filter = "", taggedAddress = "" } = fields;
  const { datacenter = "", namespace = "", partition = "" } = fields;
  return {
    kind: "consul",
    ...decodeHttp(fields, context),
    service,
    tags,
    filter,
    datacenter,
    namespace,
    partition,
    taggedAddress,
    onlyPassing,
    staleMaxMs: fields.staleMaxSecs * 1000,
    labels: context.labels,
    intervalMs: fields.waitSecs * 1000,
  };
}

export function decodeKubernetes(
  fields: KubernetesFields,
  context: ListingContext,
): KubernetesLookup {
  const { role, namespace = "", service = "", selector = "", port = "" } = fields;
  // Neither is given.
  if (service + selector === "") {
    addFault(context, "CONFIG_KEY_MISSING", [], "service or selector is missing");
  }

  const { name } = fields;
  const needsName = role === "ingress" || role === "gateway";
  if (needsName && name === undefined) {
    addFault(
      context,
      "CONFIG_KEY_MISSING",
      ["role"],
      `name is missing: give the name of the ${role}`,
    );
  } else if (!needsName && name !== undefined) {
    addFault(
      context,
      "CONFIG_KEYS_EXCLUSIVE",
      ["name"],
      `name has no effect with the role ${role}`,
    );
  }

  if (fields.context !== undefined && fields.kubeconfig === undefined) {
    addFault(context, "CONFIG_KEY_MISSING", ["context"], "context is given without kubeconfig");
  }

  return {
    kind: "kubernetes",
    kubeconfig: resolveOptionalPath(fields.kubeconfig, context),
    context: fields.context ?? "",
    stateFolder: context.learnedFolder,
    role,
    ...(name && { name }),
    namespace,
    service,
    selector,
    port,
    labels: context.labels,
    intervalMs: fields.waitSecs * 1000,
    timeoutMs: fields.timeoutSecs * 1000,
  };
}

/**
 * Decodes a source that reads SRV records. Its `pattern` is split at the dots; without one the list
 * is empty.
 */
export function decodeSrv({ name, pattern }: SrvFields, { labels }: ListingContext): SrvLookup {
  // Convert the pattern to lower case, except the names of labels in braces.
  const lower = pattern?.replace(/\{\w+\}|[A-Z]/g, (match) =>
    match.length > 1 ? match : match.toLowerCase(),
  );
  const parts = lower?.replace(/\.$/, "").split(".") ?? [];
  return { kind: "srv", name: absoluteHost(name)!, pattern: parts, labels };
}
