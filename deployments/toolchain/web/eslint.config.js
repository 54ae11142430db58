// ESLint's recommended rules for all JavaScript: the console's script, and the tests that Node.js runs.
const globals = require("globals");

module.exports = [
  require("@eslint/js").configs.recommended,
  { languageOptions: { sourceType: "commonjs", globals: { ...globals.node, ...globals.browser } } },
];
