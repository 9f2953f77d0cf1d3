/** Another machine, in a network namespace, which is this one's gateway and name server. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { output } from './podman.ts'

export const [nearAddress, farAddress] = ['192.0.2.1', '192.0.2.2']
export const onFarMachine = ['ip', 'netns', 'exec', 'far'] as const

const script = `
  ip netns add far
  ip link add uplink type veth peer name uplink netns far
  ip address add ${nearAddress}/24 dev uplink
  ip link set uplink up
  ip -n far address add ${farAddress}/24 dev uplink
  ip -n far link set uplink up
  ip route add default via ${farAddress}`

export async function withFarMachine<T>(use: () => Promise<T>): Promise<T> {
  await output('sh', '-ec', script)
  const [program, ...args] = onFarMachine
  const main = fileURLToPath(new URL('./far-main.js', import.meta.url))
  const services = spawn(program, [...args, process.execPath, main], {
    stdio: ['ignore', 'pipe', 'inherit']
  })
  try {
    await once(services.stdout, 'data')
    return await use()
  } finally {
    services.kill()
    await output('sh', '-ec', 'ip link delete uplink; ip netns delete far')
  }
}

export async function isOpenFromFar(host: string, port: number): Promise<boolean> {
  const connect = ['timeout', '2', 'bash', '-c', `exec 3<>/dev/tcp/${host}/${port}`]
  return await output(...onFarMachine, ...connect).then(
    () => true,
    () => false
  )
}
