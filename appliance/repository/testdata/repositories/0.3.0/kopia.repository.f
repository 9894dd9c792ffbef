{
  "tool": "https://github.com/kopia/kopia",
  "buildVersion": "v0-unofficial",
  "buildInfo": "-(unknown_revision)",
  "uniqueID": "4JHV5tbBYA9VHEEYm/csu0T8Mjkv9KOp9vpGwbNIp0A=",
  "keyAlgo": "scrypt-65536-8-1",
  "encryption": "AES256_GCM",
  "encryptedBlockFormat": "OJFjk4Yay0W7QYeTQb3pTrgvSAoJgye12+SMyIeYHFu80X2L/UFkJCeqbkSk1YlWHoX9+EwgMhzlFfv5HaGINPZ5DSiPTT4W7wlReuiHjTaOW1ke35+tuqHLedxfC5PKqgirOdUNquDYbhQwgbzADREOdOPnqstEQN93G+YxD1FhEDBzHDIiE1/vK3F+7njrUSYdOsJvyubkDwbdbc8l0Pk13X4My5VRJfN5g2IkfboGa49NaJ/rqUO/VC5GCXf8rRgnmrVQH/nMSuwmzVH5IJ+AAnnRm/f7EyT1+vKLUsX2ApCBODKU4BD3yM9e2CGHLEphZGJNARUZwOAn0eLRs43bfvOlgQLdcy2j0PaLDO5p3+KRJ9NO9h6sR8wbRaLg55QuIoEhYOvsm2dJpJHogTK7iQ/SvEYl6UCvomEGPkG56aWPYoGB8KnYjO8G66IcGvuXPkvzU/DzeWhWHBTJzAjJ3n+7pnh90hnxtWI3hcP7vmTmCojO5pALCZgp+MWbEIU7jp+KA3NKIF6qR2Rh3TnRJ/AOP1m2xYYc2FffgL71pjl+PhANj4wYQZ/P9POcTxFdW9oQHzS1vcPcAo/sfKc98bp/UIbfguPbj5v2OZ1sHZhUucNr84++Y+SUARmjwh04Zzvvr/7Ixd5eK9WnTYUnmW0xTEsDv4b3Ub25Qmss41Z89zDsPk8unrtweJO8TP3WS0zYMjz1RXG1kxYlQHQGa/gxuIkj0tqoh8M1UVZE7fGw4vngBLtk7tTQ+6Qzt9Elm3XYvhP3xuctF3M9uIYo8uDCTdDVCePyXvve"
}
