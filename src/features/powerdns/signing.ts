// SPDX-License-Identifier: Apache-2.0
/**
 * Translates between the option `dnssec` of a zone, which names a signing policy, and the PowerDNS
 * fields `dnssec` and `nsec3param`. cryptokeys.ts uses it too.
 */
import { sameValue } from "../../base/common/same-value.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { type Fields, isMissing, Refusal, textAt } from "../../runtime/powerdns/fields.ts";
import {
  DEFAULT_ALGORITHM,
  isKeyState,
  type KeyState,
  signingSpecFromState,
} from "../../serving/sign/key-state.ts";
import { readKeyRow } from "../../state/store/key-rows.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import { DEFAULT_SIGNING, readDnssec } from "../../steering/resource/signing.ts";
import type { SigningPolicy } from "../../steering/resource/types.ts";
import type { ZoneSettings } from "../../steering/resource/zone-settings.ts";

/** The only supported parameters: SHA-1, no flags, no extra iterations, and no salt (RFC 9276). */
const NSEC3 = "1 0 0 -";

/** Reads the keys of a zone from the store. Returns null if it has none. */
export function readZoneKeyState({ store }: Host, apex: string): KeyState | null {
  const state = readKeyRow(store.reader, apex)?.state;
  return isKeyState(state) && state.keys.length > 0 ? state : null;
}

/**
 * Whether the zone counts as signed. The setting decides, even before it has taken effect, because
 * clients read back what they have sent. Without the setting, a zone may still be signed with
 * existing keys.
 */
export function isSigned(host: Host, apex: string): boolean {
  const setting = findZoneByApex(host.configuration.desired(), apex)?.dnssec;
  if (setting !== undefined) return setting !== "off";
  // A zone has signing windows while this server signs it.
  return (host.loop.signing.factsOf(apex)?.windows.length ?? 0) > 0;
}

/** Returns the value of the field `nsec3param`, which is empty unless the zone uses NSEC3. */
export function formatNsec3Param(host: Host, apex: string): string {
  if (!isSigned(host, apex)) return "";
  const setting = findZoneByApex(host.configuration.desired(), apex)?.dnssec;
  const state = readZoneKeyState(host, apex);
  // The setting is a policy (an object), "off", or missing. Without a policy, the stored keys say
  // how the zone denies names.
  const denial =
    (typeof setting === "object" && setting.denial) ||
    (state && signingSpecFromState(state).denial);
  return denial === "nsec3" ? NSEC3 : "";
}

/** Returns the signing policy of `zoneDefaults`, or null if they do not sign zones. */
function findDefaultPolicy(host: Host): SigningPolicy | null {
  const { zoneDefaults, signing } = host.configuration.desired();
  const defaults = readDnssec(zoneDefaults?.["dnssec"] as ZoneSettings["dnssec"], signing);
  // Only an object is a policy; other values are an error or "off".
  return typeof defaults === "object" && typeof defaults.dnssec === "object"
    ? defaults.dnssec
    : null;
}

/**
 * Returns the id of a signing policy with this algorithm, for the option `dnssec`. With null, any
 * algorithm will do.
 */
export function choosePolicyForAlgorithm(host: Host, algorithm: number | null): string {
  const defaultPolicy = findDefaultPolicy(host) ?? DEFAULT_SIGNING;
  // Policies with any of these options are made for particular zones, and are left out.
  const generalPolicies = (host.configuration.desired().signing ?? []).filter(
    ({ awaitsImport, replacesSignatures, parents, providers }) =>
      !awaitsImport && !replacesSignatures && parents.length + providers.length === 0,
  );

  const match = [defaultPolicy, ...generalPolicies].find(
    (policy) => algorithm === null || (policy.algorithm ?? DEFAULT_ALGORITHM) === algorithm,
  );
  if (match === undefined)
    throw new Refusal("algorithm: no policy in section signing of the configuration has it");
  return match.id;
}

function findZonePolicy(host: Host, apex: string): SigningPolicy | null {
  const setting = findZoneByApex(host.configuration.desired(), apex)?.dnssec;
  return typeof setting === "object" ? setting : (readZoneKeyState(host, apex)?.policy ?? null);
}

/**
 * Returns the id of a policy that equals `policy` but uses NSEC3. Any other difference could start
 * an unrequested key rollover.
 */
function findNsec3Variant({ configuration }: Host, policy: SigningPolicy): string {
  const { signing = [] } = configuration.desired();
  // `sameValue` compares all fields except `id`.
  const variant = signing.find((candidate) =>
    sameValue(candidate, { ...policy, denial: "nsec3" }, "id"),
  );
  if (variant !== undefined) return variant.id;
  throw new Refusal(
    `nsec3param: section signing of the configuration needs a policy with \`denial: nsec3\` that is otherwise like ${policy.id}`,
  );
}

/**
 * Returns the option `dnssec` that results from a request; undefined means that `zoneDefaults`
 * applies. `apex` is null for a new zone.
 */
export function resolveDnssecOption(
  host: Host,
  document: Fields,
  current: ZoneSettings["dnssec"],
  apex: string | null,
): ZoneSettings["dnssec"] {
  if (document["presigned"]) {
    throw new Refusal(
      "presigned: a zone that is signed elsewhere needs no setting, but a file or masters",
    );
  }
  if (document["nsec3narrow"])
    throw new Refusal(
      "nsec3narrow: is not supported, because Azimuth signs in advance with a complete NSEC3 chain",
    );

  const requested = document["dnssec"];
  if (!isMissing(requested) && typeof requested !== "boolean")
    throw new Refusal("dnssec: must be true or false");

  const defaultPolicy = findDefaultPolicy(host);
  const wasSigned = apex === null ? defaultPolicy !== null : isSigned(host, apex);
  // `true` turns signing on, `false` turns it off, and otherwise it stays. But many clients send
  // `false` for every new zone, so there it does not override `zoneDefaults`.
  const willBeSigned = requested === true || (wasSigned && (requested !== false || apex === null));

  // Whether the zone has NSEC3 without this request: by its own policy if it is signed, or else by
  // the default one.
  const hasNsec3 =
    wasSigned && apex !== null
      ? formatNsec3Param(host, apex) !== ""
      : defaultPolicy?.denial === "nsec3";
  const parameters = isMissing(document["nsec3param"])
    ? ""
    : textAt(document["nsec3param"], "nsec3param");
  if (parameters !== "" && !(willBeSigned && parameters.trim() === NSEC3)) {
    throw new Refusal(`nsec3param: can only be "${NSEC3}" (RFC 9276), in a signed zone`);
  }

  if (parameters !== "" && !hasNsec3) {
    const zonePolicy = wasSigned && apex !== null ? findZonePolicy(host, apex) : null;
    return findNsec3Variant(host, zonePolicy ?? defaultPolicy ?? DEFAULT_SIGNING);
  }

  if (willBeSigned === wasSigned) return current;
  if (!willBeSigned) return "off";
  // Signing is turned on: by `zoneDefaults` if they sign zones, or else explicitly.
  return defaultPolicy === null ? "on" : undefined;
}
