// Generated from src/features/index.ts by `npm run gen`. Do not edit.
import { commands as drain_commands } from "../drain/commands.ts";
import { commands as acme_commands } from "../acme/commands.ts";
import { commands as anycast_commands } from "../anycast/commands.ts";
import { commands as verdicts_commands } from "../verdicts/commands.ts";
import { commands as what_if_commands } from "../what-if/commands.ts";
import { commands as latency_commands } from "../latency/commands.ts";
import { commands as resources_commands } from "../resources/commands.ts";
import { commands as cluster_commands } from "../cluster/commands.ts";
import { commands as databases_commands } from "../databases/commands.ts";
import { commands as discovery_commands } from "../discovery/commands.ts";
import { commands as zones_commands } from "../zones/commands.ts";
import { commands as undo_commands } from "../undo/commands.ts";
import { commands as tokens_commands } from "../tokens/commands.ts";
import { commands as sessions_commands } from "../sessions/commands.ts";
import { commands as dnssec_commands } from "../dnssec/commands.ts";
import { commands as redirect_commands } from "../redirect/commands.ts";
import { commands as overview_commands } from "../overview/commands.ts";
import { commands as troubles_commands } from "../troubles/commands.ts";
import { commands as setup_commands } from "../setup/commands.ts";
import { commands as upgrade_commands } from "../upgrade/commands.ts";
import { commands as recovery_commands } from "../recovery/commands.ts";
import { commands as import_commands } from "../import/commands.ts";
import { commands as compare_commands } from "../compare/commands.ts";
import { commands as export_commands } from "../export/commands.ts";

export const commands = [
  drain_commands,
  acme_commands,
  anycast_commands,
  verdicts_commands,
  what_if_commands,
  latency_commands,
  resources_commands,
  cluster_commands,
  databases_commands,
  discovery_commands,
  zones_commands,
  undo_commands,
  tokens_commands,
  sessions_commands,
  dnssec_commands,
  redirect_commands,
  overview_commands,
  troubles_commands,
  setup_commands,
  upgrade_commands,
  recovery_commands,
  import_commands,
  compare_commands,
  export_commands,
] as const;
