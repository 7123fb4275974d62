// typescript-eslint needs the API of TypeScript 6, so package.json installs that under the name `typescript`. `tsc` is
// TypeScript 7, from `@typescript/native`. Remove both aliases once typescript-eslint supports TypeScript 7.
import js from '@eslint/js';
import { defineConfig } from 'eslint/config';
import typescript from 'typescript-eslint';

export default defineConfig({
  files: ['**/*.ts'],
  extends: [js.configs.recommended, typescript.configs.recommendedTypeChecked],
  languageOptions: { parserOptions: { projectService: true, tsconfigRootDir: import.meta.dirname } },
  rules: { '@typescript-eslint/explicit-module-boundary-types': 'error' },
});
