declare module 'device-file' {
  const DeviceFile: {
    /** False if the file was copied, restored or moved to another file system. */
    validate(path: string): Promise<boolean>
  }
  export default DeviceFile
}
