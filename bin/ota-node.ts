#!/usr/bin/env -S node --
import { otaNode } from '../lib/cli/programs.ts'

void otaNode()
