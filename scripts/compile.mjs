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
import { describeEntry, HOST, listScriptsOf, moduleToScript } from "./compile-scripts.mjs";

const root = dirname(dirname(fileURLToPath(import.meta.url)));

/** The program. It imports the server, which is compiled apart: the command line would cut it into small files. */
const [MAIN, SERVER] = ["src/app/server/main.ts", "src/app/server/launch.ts"];

/** What else is started or imported by its path: the threads, the loader of the addon. */
const ENTRIES = [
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
];

/** Entries keep the paths that they have in released packages. */
const COMPILED_NAMES = {
  [MAIN]: "src/server/main",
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
/** What a thread imports at the request for an upgrade, when the files are already those of the next program. */
const READ_AHEAD = /src\/(?:app\/api\/app|features\/[^/]+\/service)\.ts$/;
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

/** Modules that many import and few use, with their importers. Fastify's are for servers and plug-ins that the API lacks. */
const DEFERRED = [
  [/^(?:yaml|maxmind|@msgpack\/msgpack|node:(?:child_process|crypto|dgram|tls))$/, /\.ts$/],
  [/^node:child_process$/, /node_modules.commander/],
  [/^(?:semver|node:http2|node:https)$/, /node_modules.fastify.lib/],
];

/**
 * Such a module stays in the program, and runs when one of its names is first read. The proxy is the
 * prototype, because the bundler copies only that and own properties. A name that was read becomes one of these.
 */
const deferModules = {
  name: "defer-modules",
  setup({ onLoad, onResolve }) {
    for (const [filter, importers] of DEFERRED) {
      onResolve({ filter, namespace: "file" }, ({ path, kind, importer, resolveDir }) =>
        kind !== "dynamic-import" && importers.test(importer)
          ? { path, namespace: "deferred", pluginData: resolveDir }
          : null,
      );
    }
    onLoad({ filter: /./, namespace: "deferred" }, ({ path, pluginData }) => ({
      contents: `
        const get = (_, name, owner) => Object.defineProperty(owner, name, { value: require("${path}")[name] })[name];
        module.exports = Object.create(new Proxy({}, { get }));`,
      resolveDir: pluginData,
    }));
  },
};

/** A core is what an entry imports on demand, and has most of its program. Nearly every command uses that of MAIN. */
const CORES = {
  [MAIN]: [
    "src/app/server/actions.ts",
    ...["command", "request", "checks"].map((name) => `src/runtime/terminal/${name}.ts`),
  ],
  [SERVER]: ["src/app/server/serve.ts"],
  "workers/control/index.ts": ["workers/control/run.ts"],
};

/**
 * The bundler makes one file of the modules that the same `import()` calls lead to. Each call uses another
 * part of the core, which would be cut into nearly two hundred files. So each call leads to all of it:
 * it is loaded by then anyway.
 */
function keepTogether(entry) {
  const setup = ({ onLoad, onResolve }) => {
    const core = CORES[entry]?.map((file, i) => `export * as __core${i} from "./${file}";`);
    if (core === undefined) return;
    onResolve({ filter: /^\..*\.ts$/ }, ({ kind, importer, path, resolveDir }) => {
      // The entry runs before the core.
      if (kind !== "dynamic-import" || relative(root, importer) === entry) return null;
      return { path: relative(root, join(resolveDir, path)), namespace: "on-demand" };
    });
    onLoad({ filter: /./, namespace: "on-demand" }, ({ path }) => ({
      contents: `${core.join("")} export * from "./${path}";`,
      resolveDir: root,
    }));
  };
  return { name: "keep-together", setup };
}

/** Leads the imports of the server to its script. */
function linkServer(script) {
  const link = ({ path, resolveDir }) =>
    join(resolveDir, path) === join(root, SERVER) ? { path: `./${script}`, external: true } : null;
  return { name: "link-server", setup: ({ onResolve }) => onResolve({ filter: /\.ts$/ }, link) };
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
    // Otherwise `import { type A }` would load its module.
    tsconfigRaw: { compilerOptions: { useDefineForClassFields: true } },
    logLevel: "warning",
  };

  // One by one: what several threads need would else be in a hundred small files, and a thread takes
  // longer to find and open these than to read what they hold.
  const server = await compileEntry(SERVER, options);
  const others = await Promise.all([
    compileEntry(MAIN, options, [linkServer(server.script)]),
    ...ENTRIES.map((entry) => compileEntry(entry, options)),
  ]);
  const inputs = [server, ...others].flatMap((compiled) => compiled.inputs);
  await build({ ...options, entryPoints: [{ in: `${LOADER}.ts`, out: LOADER }], format: "cjs" });
  // A thread that begins with a module would first load Node's loader of modules.
  writeFileSync(join(folder, "workers/package.json"), '{ "type": "commonjs" }\n');

  cpSync(join(root, "data"), join(folder, "data"), { recursive: true });
  writeFileSync(join(folder, BUNDLED), `${packageFolders(inputs).join("\n")}\n`);
}

/** Writes the file of an entry, and its scripts. Returns its first script, and the files that they are made of. */
async function compileEntry(entry, options, plugins = []) {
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
    plugins: [...plugins, prepareSources, deferModules, keepTogether(entry)],
    metafile: true,
    write: false,
  });

  let script = "";
  for (const { path, text } of outputFiles) {
    const { entryPoint, imports, exports } = metafile.outputs[relative(root, path)];
    const isEntry = entryPoint === entry;
    writeWithFolder(path, moduleToScript(text, imports, isEntry && exports.length === 0));
    if (!isEntry) continue;

    script = basename(path);
    const loader = `${"../".repeat(name.split("/").length - 1)}${LOADER}.js`;
    const readAhead = listScriptsOf(READ_AHEAD, metafile.outputs);
    const stub = { script, exports, loader, readAhead, isModule: entry in COMPILED_NAMES };
    writeWithFolder(join(options.outdir, `${name}.js`), describeEntry(stub));
  }
  return { script, inputs: Object.keys(metafile.inputs) };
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
