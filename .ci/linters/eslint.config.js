// The page runs in a browser, and its tests in Node.js.
import js from '@eslint/js'
import globals from 'globals'

export default [
  js.configs.recommended,
  { files: ['**/*.js'], languageOptions: { globals: globals.browser } },
  { files: ['**/*.mjs'], languageOptions: { globals: { ...globals.browser, ...globals.node } } },
]
