// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes a row of `loads`, which defines how the load of endpoints is polled, and checks keys that
 * depend on each other.
 */
import { type FaultKey, fault } from "../../../base/common/faults.ts";
import { parseSelector } from "../../../base/common/prometheus.ts";
import { asciiAuthority } from "../host.ts";
import {
  getDefaultLoadPath,
  LOAD_TIMEOUT_MS,
  type LoadFields,
  RESOURCES_MAX,
} from "../schema/schema-load.ts";
import type { LoadSource } from "../types.ts";
import type { RowContext } from "./decode-rows.ts";

type AddFault = (key: FaultKey, dottedPath: string, detail: string) => void;
type ResourceEntry = readonly [string, { readonly load: string; readonly capacity: string }];

export function decodeLoad(id: string, fields: LoadFields, context: RowContext): LoadSource {
  const { format, capacity, ca, path, intervalMs } = fields;
  const { timeoutMs = Math.min(LOAD_TIMEOUT_MS, intervalMs) } = fields;
  const addFault: AddFault = (key, dottedPath, detail) => {
    const place = context.placeOf(["loads", id, ...dottedPath.split(".")]);
    context.faults.push(fault(key, place, detail));
  };

  const { resources: written = {}, ...plain } = fields;
  const resources = Object.keys(written)
    .sort()
    .map((name) => {
      const { load = name, rate, capacity = "" } = written[name]!;
      return [name, { load, rate, capacity }] as const;
    });
  if (resources.length > RESOURCES_MAX) {
    const detail = `loads.${id} has ${resources.length} resources, but the maximum is ${RESOURCES_MAX}`;
    addFault("CONFIG_VALUE", "resources", detail);
  }

  checkMetricNames(id, fields, resources, addFault);
  checkTlsKeys(fields, addFault);
  if (timeoutMs > intervalMs) {
    const detail = `loads.${id}.timeoutMs is ${timeoutMs}, but must not be more than intervalMs, which is ${intervalMs}`;
    addFault("CONFIG_VALUE", "timeoutMs", detail);
  }

  const resolve = (file: string | undefined): string =>
    file === undefined ? "" : context.resolvePath(file);
  return {
    id,
    ...plain,
    ...(resources.length > 0 && { resources: Object.fromEntries(resources) }),
    timeoutMs,
    path: path ?? getDefaultLoadPath(format),
    host: asciiAuthority(fields.host) ?? "",
    capacity: capacity ?? "",
    ca: resolve(ca),
    tokenFile: resolve(fields.tokenFile),
    certificate: resolve(fields.certificate),
    key: resolve(fields.key),
  };
}

/** With the format `prometheus`, each load and capacity must be a valid selector. */
function checkMetricNames(
  id: string,
  { format, load, capacity }: LoadFields,
  resources: readonly ResourceEntry[],
  addFault: AddFault,
): void {
  const names = [
    ...Object.entries({ load, capacity }),
    ...resources.flatMap(([name, resource]) => [
      [`resources.${name}.load`, resource.load] as const,
      [`resources.${name}.capacity`, resource.capacity || undefined] as const,
    ]),
  ];

  for (const [key, name] of names) {
    if (format !== "prometheus" || name === undefined || parseSelector(name) !== null) continue;
    const detail = `loads.${id}.${key} is ${JSON.stringify(name)}: not a metric with labels, such as up{job="www"}`;
    addFault("CONFIG_VALUE", key, detail);
  }
}

function checkTlsKeys(fields: LoadFields, addFault: AddFault): void {
  const { tls, verify, ca } = fields;
  const tlsKeys = ["ca", "certificate", "key"] as const;
  const unused = tlsKeys.find((key) => fields[key] !== undefined) ?? (verify ? null : "verify");
  if (!tls && unused !== null) {
    addFault("CONFIG_KEYS_EXCLUSIVE", unused, `${unused} has no effect without tls: true`);
  } else if (!verify && ca !== undefined) {
    const detail = "ca has no effect with verify: false, because the certificate is not verified";
    addFault("CONFIG_KEYS_EXCLUSIVE", "ca", detail);
  }

  if ((fields.certificate === undefined) !== (fields.key === undefined)) {
    const [given, other] =
      fields.key === undefined ? ["certificate", "key"] : ["key", "certificate"];
    addFault("CONFIG_KEY_MISSING", given!, `${given} is given without ${other}`);
  }
}
