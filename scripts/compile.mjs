// SPDX-License-Identifier: Apache-2.0
/**
 * Compiles the program to JavaScript: `npm run build` to dist/, `node scripts/compile.mjs FOLDER`
 * elsewhere.
 *
 * Each thread of the server reads its program for itself. The packages that it uses have six hundred
 * small files, which cost a thread more time than its own work until the first answer: what is made
 * here are few files, with the packages in them. THIRD-PARTY-NOTICES.txt has their licences. They are
 * scripts (compile-scripts.mjs) in src/shared, and the file of an entry only names its script.
 *
 * A module of which a thread uses no export is left out of its program, unless `sideEffects` in package.json
 * lists it. Otherwise one imported constant could make a thread build all schemas of the configuration.
 *
 * Plain JavaScript, because `npm install` may run it with a Node that cannot read types.
 */
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { buildConsole } from "./build-console.mjs";
import { describeEntry, HOST, moduleToScript } from "./compile-scripts.mjs";

const root = dirname(dirname(fileURLToPath(import.meta.url)));

/** What is started or imported by its path: the program, the threads, the loader of the addon. */
const ENTRIES = [
  "src/app/server/main.ts",
  "src/runtime/dataplane/native.ts",
  ...[
    "cluster",
    "control",
    "databases",
    "discovery",
    "prober",
    "strategy",
    "stream",
    "transfer",
    "udp",
    "xdp",
  ].map((one) => `workers/${one}/index.ts`),
  "workers/compiler.ts",
  "workers/failover.ts",
  "workers/launcher.ts",
  "workers/store.ts",
  "workers/verifier.ts",
  "workers/trial.ts",
  "workers/impact.ts",
];

/** Entries keep the paths that they have in released packages. */
const COMPILED_NAMES = {
  "src/app/server/main.ts": "src/server/main",
  "src/runtime/dataplane/native.ts": "src/dataplane/native",
};

/** Packages that find files of their own by their place, and what is used only where it is installed. */
const OUTSIDE = ["piscina", "wasmoon", "@ip-location-db/*", "pino-pretty"];
/** What packages load for features that are off: channelz and load reports, schemas, injected requests. */
const UNUSED = [
  "@grpc/proto-loader",
  "@fastify/ajv-compiler",
  "@fastify/fast-json-stringify-compiler",
  "light-my-request",
];
/** Runs the scripts. */
const LOADER = "workers/loader";
/** Lists the packages in the program, so that a test can tell whether all are credited. */
const BUNDLED = "bundled-packages.txt";

/** Prepares the sources for `moduleToScript`, which finds only the imports that the bundler lists. */
const prepareSources = {
  name: "prepare-sources",
  setup({ onLoad }) {
    onLoad({ filter: /\/(?:src|workers)\/.*\.ts$/ }, ({ path }) => {
      const text = readFileSync(path, "utf8");
      if (/^export let /m.test(text)) throw new Error(`${path}: an export must be constant`);
      return { contents: text.replace(COMPUTED_IMPORT, `await ${HOST}.import(`), loader: "ts" };
    });
  },
};
const COMPUTED_IMPORT = /await import\((?=\w)/g;

/**
 * Fastify requires these at its start, for servers and plug-ins that the API does not have. They stay in the
 * program, and run when one of their names is first read.
 */
const deferForFastify = {
  name: "defer-for-fastify",
  setup({ onLoad, onResolve }) {
    onResolve({ filter: /^(?:semver|node:http2|node:https)$/ }, ({ path, importer, resolveDir }) =>
      /node_modules.fastify.lib/.test(importer)
        ? { path, namespace: "deferred", pluginData: resolveDir }
        : null,
    );
    onLoad({ filter: /./, namespace: "deferred" }, ({ path, pluginData }) => ({
      contents: `module.exports = new Proxy({}, { get: (_, name) => require("${path}")[name] });`,
      resolveDir: pluginData,
    }));
  },
};

/**
 * Returns the core that is loaded before `importer` runs, or null. A core is a module that an entry imports on demand, and
 * that has most of its program.
 */
function findCore(entry, importer) {
  // These choose which core is needed.
  if (importer === entry || importer === "src/app/server/actions.ts") return null;
  if (entry === "workers/control/index.ts") return "workers/control/run.ts";
  if (entry !== "src/app/server/main.ts") return null;
  return importer.startsWith("src/app/server/")
    ? "src/app/server/serve.ts"
    : "src/app/cli/program.ts";
}

/**
 * The bundler makes one file of the modules that the same `import()` calls lead to. Each call uses another
 * part of the core, which would be cut into nearly two hundred files. So each call leads to all of it:
 * it is loaded by then anyway.
 */
function keepTogether(entry) {
  const setup = ({ onLoad, onResolve }) => {
    if (findCore(entry, "") === null) return;
    onResolve({ filter: /^\..*\.ts$/ }, ({ kind, importer, path, resolveDir }) => {
      const core = kind === "dynamic-import" ? findCore(entry, relative(root, importer)) : null;
      if (core === null) return null;
      return {
        path: relative(root, join(resolveDir, path)),
        namespace: "on-demand",
        suffix: `?${core}`,
      };
    });
    onLoad({ filter: /./, namespace: "on-demand" }, ({ path, suffix }) => ({
      contents: `import "./${suffix.slice(1)}"; export * from "./${path}";`,
      resolveDir: root,
    }));
  };
  return { name: "keep-together", setup };
}

/** Writes the compiled program into `folder`; what was there before goes away. */
export async function compile(folder = join(root, "dist")) {
  await buildConsole();
  // What is left of deleted sources would go along.
  rmSync(folder, { recursive: true, force: true });
  const { engines } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  const options = {
    absWorkingDir: root,
    outdir: folder,
    bundle: true,
    platform: "node",
    target: `node${engines.node.replace(/[^\d.]/g, "")}`,
    // Each thread reads its text and keeps it, at two bytes a character if one comment is not ASCII.
    // Names stay, for stacks and profiles.
    minifyWhitespace: true,
    lineLimit: 160,
    logLevel: "warning",
  };

  // One by one: what several threads need would else be in a hundred small files, and a thread takes
  // longer to find and open these than to read what they hold.
  const inputs = await Promise.all(ENTRIES.map((entry) => compileEntry(entry, options)));
  await build({ ...options, entryPoints: [{ in: `${LOADER}.ts`, out: LOADER }], format: "cjs" });
  // A thread that begins with a module would first load Node's loader of modules.
  writeFileSync(join(folder, "workers/package.json"), '{ "type": "commonjs" }\n');

  cpSync(join(root, "data"), join(folder, "data"), { recursive: true });
  writeFileSync(join(folder, BUNDLED), `${packageFolders(inputs.flat()).join("\n")}\n`);
}

/** Writes the file of an entry, and its scripts. Returns the files that they are made of. */
async function compileEntry(entry, options) {
  const name = COMPILED_NAMES[entry] ?? entry.replace(/\.ts$/, "");
  const { metafile, outputFiles } = await build({
    ...options,
    entryPoints: [{ in: entry, out: name.replaceAll("/", "-") }],
    entryNames: "src/shared/[name]-[hash]",
    chunkNames: "src/shared/[name]-[hash]",
    format: "esm",
    splitting: true,
    external: [...OUTSIDE, ...UNUSED],
    define: { "import.meta": HOST },
    plugins: [prepareSources, deferForFastify, keepTogether(entry)],
    metafile: true,
    write: false,
  });

  for (const { path, text } of outputFiles) {
    const { entryPoint, imports, exports } = metafile.outputs[relative(root, path)];
    const isEntry = entryPoint === entry;
    writeWithFolder(path, moduleToScript(text, imports, isEntry && exports.length === 0));
    if (!isEntry) continue;

    const loader = `${"../".repeat(name.split("/").length - 1)}${LOADER}.js`;
    const stub = { script: basename(path), exports, loader, isModule: entry in COMPILED_NAMES };
    writeWithFolder(join(options.outdir, `${name}.js`), describeEntry(stub));
  }
  return Object.keys(metafile.inputs);
}

function writeWithFolder(file, text) {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text);
}

/** Folders of the packages that any of these files belong to. */
function packageFolders(files) {
  const folders = files.flatMap((file) => {
    const found = /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file);
    return found === null ? [] : [found[0]];
  });
  return [...new Set(folders)].sort();
}

if (process.argv[1] !== undefined && resolve(process.argv[1]) === fileURLToPath(import.meta.url)) {
  const [, , folder] = process.argv;
  if (folder?.startsWith("-")) throw new Error("usage: node scripts/compile.mjs [FOLDER]");
  await compile(folder === undefined ? undefined : resolve(folder));
}
