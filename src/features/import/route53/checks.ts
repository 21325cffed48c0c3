// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the health checks of Route 53 to the probes of a member, which is one endpoint of a
 * record set.
 *
 * A check without an equivalent becomes a push probe, which is up until a verdict is sent to it. So
 * the failover stays in the configuration, and the operator's monitoring can drive it.
 */
import type { Check, Member } from "../../../steering/translate/form.ts";
import type { HealthCheck } from "./export.ts";

export interface CheckContext {
  readonly checks: ReadonlyMap<string, HealthCheck>;
  /** Notes that the answers for the current name differ from Route 53's. */
  readonly differs: (text: string) => void;
}

/** The push probe, for health that only the operator's monitoring can know. */
export const PUSHED: Check = { name: "monitor", probe: { kind: "push", otherwise: "up" } };
export const PUSH_ADVICE =
  "it is considered healthy until `azimuth verdict send monitor` says otherwise";

/** The most probes of one endpoint. */
const PROBES_MAX = 16;

/** Returns the member with the health check `id` added to the checks that it has. */
export function addRoute53Check(context: CheckContext, id: string, member: Member): Member {
  const health = convertHealthCheck(context, id, member);
  const bothHaveChecks = member.checks !== undefined && typeof health !== "string" && health.checks;
  const canCombine = (added: Health): boolean =>
    added.checkAddress === member.checkAddress &&
    (added.checksUpMin ?? member.checksUpMin) === undefined;

  if (typeof health !== "string" && (!bothHaveChecks || canCombine(health))) {
    return {
      ...member,
      ...health,
      ...(bothHaveChecks && { checks: [...member.checks!, ...health.checks!] }),
    };
  }

  if (member.checks !== undefined) {
    context.differs(`health check ${id} of an alias is left out: its target has another one`);
    return member;
  }

  context.differs(`health check ${id} ${health}; ${PUSH_ADVICE}`);
  return { ...member, checks: [PUSHED] };
}

type Health = Pick<Member, "checks" | "checksUpMin" | "checkAddress" | "isDown">;

/** Converts one health check. Returns the reason as a string if it has no equivalent. */
function convertHealthCheck(context: CheckContext, id: string, member: Member): Health | string {
  const check = context.checks.get(id);
  if (check === undefined) return "is not in the export (`aws route53 list-health-checks`)";
  const health = check.Disabled ? {} : convertEnabledCheck(context, id, check, member);
  return check.Inverted && typeof health !== "string" ? invertHealth(health) : health;
}

/** "Fewer than 2 of 3 pass" means that at least 2 of the 3 fail. */
function invertHealth(health: Health): Health {
  if (health.checks === undefined) return health.isDown ? {} : { isDown: true };

  const checks = health.checks.map((check): Check => {
    const { name, probe } = check as Exclude<Check, string>;
    const { invert, ...plain } = probe as { readonly invert?: true };
    return invert
      ? { name, probe: plain }
      : { name: `not-${name}`, probe: { ...plain, invert: true } };
  });
  if (health.checksUpMin === undefined) return { ...health, checks };
  return { ...health, checks, checksUpMin: checks.length - health.checksUpMin + 1 };
}

function convertEnabledCheck(
  context: CheckContext,
  id: string,
  check: HealthCheck,
  member: Member,
): Health | string {
  if (check.Type === "CALCULATED") return convertCalculated(context, check, member);
  if (!/^(?:HTTPS?(?:_STR_MATCH)?|TCP)$/.test(check.Type)) return `is of the type ${check.Type}`;

  const checks = [buildProbe(check)];
  if (check.IPAddress !== undefined) return { checks, checkAddress: check.IPAddress };

  const name = `${check.FullyQualifiedDomainName?.toLowerCase().replace(/\.$/, "")}.`;
  if (member.records !== undefined) return `checks ${name}, and the record has no address`;
  if (name !== member.target && name !== `${member.host}.`) {
    context.differs(
      `health check ${id} checks ${name}; the probe checks the record's own addresses instead`,
    );
  }
  return { checks };
}

/** Converts a check that is healthy if enough of its child checks are. */
function convertCalculated(
  context: CheckContext,
  check: HealthCheck,
  member: Member,
): Health | string {
  const { ChildHealthChecks: ids, HealthThreshold: threshold = ids.length } = check;
  if (ids.some((id) => context.checks.get(id)?.Type === "CALCULATED")) return "is nested";

  const children = ids.map((id) => convertHealthCheck(context, id, member));
  const failedIndex = children.findIndex((child) => typeof child === "string");
  if (failedIndex >= 0) return `depends on ${ids[failedIndex]}, which ${children[failedIndex]}`;

  const probed = (children as Health[]).filter(({ checks }) => checks !== undefined);
  const healthy = (children as Health[]).filter(({ checks, isDown }) => !checks && !isDown);
  const needed = threshold - healthy.length;
  if (needed <= 0) return {};
  if (needed > probed.length) return { isDown: true };

  if (new Set(probed.map((child) => child.checkAddress)).size > 1)
    return "combines several addresses";
  if (probed.length > PROBES_MAX) return `combines more than ${PROBES_MAX} checks`;
  return { ...probed[0], checks: probed.flatMap((child) => child.checks!), checksUpMin: needed };
}

/** The timeouts of Route 53. For HTTP it allows four seconds to connect and two to answer. */
const TIMEOUT_MS = { tcp: 10_000, http: 6000, https: 6000 };

function buildProbe(check: HealthCheck): Check {
  const { Type, FullyQualifiedDomainName: name, ResourcePath = "", SearchString } = check;
  const kind = Type === "TCP" ? "tcp" : Type.startsWith("HTTPS") ? "https" : "http";
  const port = check.Port ?? (kind === "https" ? 443 : 80);

  const pace = {
    intervalMs: check.RequestInterval * 1000,
    timeoutMs: TIMEOUT_MS[kind],
    retries: 0,
    rise: check.FailureThreshold,
    fall: check.FailureThreshold,
  };
  if (kind === "tcp") return { name: `tcp-${port}`, probe: { kind, port, ...pace } };

  const path = ResourcePath.replace(/^\/?/, "/");
  const host = name?.replace(/\.$/, "").concat(port === 80 || port === 443 ? "" : `:${port}`);
  const expect = Type.endsWith("_STR_MATCH") ? SearchString : undefined;
  const verify = kind === "https" ? false : undefined;
  // Route 53 accepts a redirect, and does not follow it.
  const probe = { kind, port, path, host, statuses: ["200-399"], expect, verify, ...pace };
  return { name: path === "/" ? kind : `${kind}${path}`, probe };
}
