// Fills a form in, and submits it while no change can reach the cluster. With `isFull` it uses every field, and
// otherwise only those that are needed. The result has the form's command and its first change, or is empty.
window.submitForm = async (key, isFull, texts) => {
  const form = document.querySelector(`form[data-keep="${CSS.escape(key)}"]`)
  if (!form?.fields) return []

  for (const field of form.fields) {
    const input = document.getElementById(`${key}-${field.name}`)
    if (!input || input.closest('.field').hidden) continue

    const boxes = [...input.querySelectorAll('input')]
    if (field.type === 'check') input.checked ||= isFull || !!field.check
    else if (field.type === 'select') input.selectedIndex = isFull ? input.length - 1 : input.selectedIndex
    else if (boxes.length) boxes.at(-1).checked ||= isFull || !boxes.some(box => box.checked)
    else if (field.name === 'confirm') input.value = field.label.split(' ')[1]
    else if (isFull || !field.optional && !input.value) input.value = texts[`${key.split('-')[0]} ${field.name}`] ?? texts[field.name] ?? input.value
    input.dispatchEvent(new Event('input', { bubbles: true }))
  }

  const { fetch } = window, calls = []
  window.fetch = (path, options) => {
    if (options.method === 'GET') return fetch(path, options)

    calls.push([options.method, path, options.body ?? ''])
    return Promise.resolve(new Response('{"error":{"message":"only recorded"}}', { status: 400 }))
  }

  try {
    for (let i = 0; i < 2 && !calls.length; i++) await form.onsubmit(new Event('submit')) // Some forms ask again.
  } finally {
    window.fetch = fetch
  }

  return calls.length ? [form.querySelector('.cli code').textContent, ...calls[0].map(String)] : []
}
