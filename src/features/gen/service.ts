// Generated from src/features/index.ts by `npm run gen`. Do not edit.
import { lateFeatures } from "../index.ts";
import { service as webhooks_service } from "../webhooks/service.ts";
import { service as opentelemetry_service } from "../opentelemetry/service.ts";
import { service as status_service } from "../status/service.ts";
import { service as memory_service } from "../memory/service.ts";
import { service as overload_service } from "../overload/service.ts";
import { service as impact_service } from "../impact/service.ts";
import { service as drain_service } from "../drain/service.ts";
import { service as acme_service } from "../acme/service.ts";
import { service as probes_service } from "../probes/service.ts";
import { service as resources_service } from "../resources/service.ts";
import { service as discovery_service } from "../discovery/service.ts";
import { service as alias_service } from "../alias/service.ts";
import { service as zones_service } from "../zones/service.ts";
import { service as tokens_service } from "../tokens/service.ts";
import { service as sessions_service } from "../sessions/service.ts";
import { service as dnssec_service } from "../dnssec/service.ts";
import { service as takeover_service } from "../takeover/service.ts";
import { service as catalogs_service } from "../catalogs/service.ts";
import { service as powerdns_service } from "../powerdns/service.ts";
import { service as resolve_service } from "../resolve/service.ts";
import { service as shares_service } from "../shares/service.ts";
import { service as overview_service } from "../overview/service.ts";
import { service as troubles_service } from "../troubles/service.ts";
import { service as upgrade_service } from "../upgrade/service.ts";

export const services = [
  webhooks_service,
  opentelemetry_service,
  status_service,
  memory_service,
  overload_service,
  impact_service,
  drain_service,
  acme_service,
  { name: "anycast", isNeeded: lateFeatures["anycast"], load: async () => (await import("../anycast/service.ts")).service },
  probes_service,
  { name: "verdicts", isNeeded: lateFeatures["verdicts"], load: async () => (await import("../verdicts/service.ts")).service },
  { name: "strategies", isNeeded: lateFeatures["strategies"], load: async () => (await import("../strategies/service.ts")).service },
  { name: "latency", isNeeded: lateFeatures["latency"], load: async () => (await import("../latency/service.ts")).service },
  { name: "measuring", isNeeded: lateFeatures["measuring"], load: async () => (await import("../measuring/service.ts")).service },
  resources_service,
  { name: "cluster", isNeeded: lateFeatures["cluster"], load: async () => (await import("../cluster/service.ts")).service },
  { name: "databases", isNeeded: lateFeatures["databases"], load: async () => (await import("../databases/service.ts")).service },
  discovery_service,
  alias_service,
  zones_service,
  { name: "undo", isNeeded: lateFeatures["undo"], load: async () => (await import("../undo/service.ts")).service },
  tokens_service,
  sessions_service,
  dnssec_service,
  takeover_service,
  catalogs_service,
  powerdns_service,
  resolve_service,
  shares_service,
  { name: "explain", isNeeded: lateFeatures["explain"], load: async () => (await import("../explain/service.ts")).service },
  { name: "redirect", isNeeded: lateFeatures["redirect"], load: async () => (await import("../redirect/service.ts")).service },
  overview_service,
  { name: "steering", isNeeded: lateFeatures["steering"], load: async () => (await import("../steering/service.ts")).service },
  troubles_service,
  upgrade_service,
  { name: "export", isNeeded: lateFeatures["export"], load: async () => (await import("../export/service.ts")).service },
] as const;
